package registry

import (
	"errors"
	"time"

	"hawser/cluster/nodecall"
	"hawser/edge/sessions/access"
	clusterv1 "hawser/proto/cluster/v1"
)

// The calls between the registries of two nodes.
var (
	sessionsCall    = nodecall.Proto[*clusterv1.SessionsAsk, *clusterv1.SessionsAnswer]("node.*.sessions")
	kickCall        = nodecall.Proto[*clusterv1.KickAsk, *clusterv1.KickAnswer]("node.*.kick")
	channelCall     = nodecall.Proto[*clusterv1.ChannelAsk, *clusterv1.ChannelAnswer]("node.*.channel")
	trafficCall     = nodecall.Proto[*clusterv1.TrafficAsk, *clusterv1.TrafficAnswer]("node.*.traffic")
	archivesCall    = nodecall.JSON[struct{}, []archiveState]("node.*.archives")
	busiestCall     = nodecall.Proto[*clusterv1.BusiestAsk, *clusterv1.BusiestAnswer]("node.*.busiest")
	fateCall        = nodecall.Proto[*clusterv1.FateAsk, *clusterv1.FateAnswer]("node.*.fate")
	followCall      = nodecall.Proto[*clusterv1.FollowAsk, *clusterv1.FollowAnswer]("node.*.follow")
	linksCall       = nodecall.Proto[*clusterv1.LinksAsk, *clusterv1.LinksAnswer]("node.*.links")
	changeCall      = nodecall.Proto[*clusterv1.ChangeAsk, *clusterv1.ChangeAnswer]("node.*.change")
	channelsCall    = nodecall.Proto[*clusterv1.ChannelsAsk, *clusterv1.ChannelsAnswer]("node.*.channels")
	subscribersCall = nodecall.Proto[*clusterv1.SubscribersAsk, *clusterv1.ChannelsAnswer]("node.*.subscribers")
	forwardCall     = nodecall.Proto[*clusterv1.ForwardAsk, *clusterv1.ForwardAnswer]("node.*.forward")
	blocksCall      = nodecall.Proto[*clusterv1.BlocksAsk, *clusterv1.BlocksAnswer](access.BlocksTopic)
	kicksCall       = nodecall.Proto[*clusterv1.BlocksAsk, *clusterv1.BlocksAnswer](access.KicksTopic)
)

// handler serves one call.
type handler struct {
	serve func(request []byte) ([]byte, error)
	// schedule runs a request from another node. It returns false if the node is too busy.
	schedule func(func()) bool
}

// addHandlers fills r.handlers.
func (r *Registry) addHandlers() {
	handle(r, sessionsCall, r.enqueue, r.handleSessions)
	handle(r, channelCall, r.enqueue, r.handleChannel)
	handle(r, channelsCall, r.enqueue, r.handleChannels)
	handle(r, trafficCall, r.enqueue, r.handleTraffic)
	handle(r, archivesCall, r.enqueue, r.handleArchives)
	handle(r, busiestCall, r.enqueue, r.handleBusiest)
	handle(r, fateCall, r.enqueue, r.handleFate)
	handle(r, followCall, r.enqueue, func(ask *clusterv1.FollowAsk) *clusterv1.FollowAnswer {
		return r.Tracer.Handle(ask, time.Now())
	})
	handle(r, linksCall, r.enqueue, func(*clusterv1.LinksAsk) *clusterv1.LinksAnswer { return r.Links() })
	handle(r, changeCall, r.runConcurrently, r.handleChange)
	handle(r, kickCall, r.runConcurrently, r.handleKick)
	handle(r, kicksCall, r.runConcurrently, r.Access.HandleKicks)
	handle(r, blocksCall, r.runConcurrently, r.handleBlocks)
	handle(r, forwardCall, r.runConcurrently, r.handleForward)
	// Needs no scan, so it does not wait in the queue.
	handle(r, subscribersCall, func(run func()) bool { run(); return true }, r.handleSubscribers)
}

var errNoResponse = errors.New("registry: the handler has no response")

// handle adds the handler of a call. If respond returns nil, no response is sent.
func handle[Q, A any](r *Registry, m nodecall.Method[Q, A], schedule func(func()) bool, respond func(Q) A) {
	serve := func(request []byte) ([]byte, error) {
		response, err := m.Serve(request, func(q Q) (A, error) { return respond(q), nil })
		if response == nil && err == nil { // only a nil message is encoded as nil
			err = errNoResponse
		}
		return response, err
	}
	r.handlers[m.Name] = handler{serve, schedule}
}
