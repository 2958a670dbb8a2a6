package registry

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/cluster/presence"
	"hawser/cluster/ring"
	"hawser/edge/observe/traffic"
	"hawser/edge/sessions/access"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/channelrule"
)

// Deps holds the components of the node that a Registry uses.
type Deps struct {
	Node     string // ID of this node
	View     func() *ring.View
	System   *actors.System
	Fabric   *fabric.Fabric
	Broker   Broker
	States   States
	HomeOf   func(channel string) string // returns the other region that stores a channel, or ""; may be nil
	Presence *presence.Service
	Journal  func() *journal.Journal // returns nil if the journal is disabled
	// Discards the backend's cached authorization decisions for a user or an anonymous session.
	ClearDecisions func(tenant, user, session string)
	Access         *access.Lists
	// Reports whether a node's peer heartbeats arrive; see package absence.
	Hears func(node string) bool
	// Is told that the subscribers of a channel have changed on another node; may be nil.
	Recount func(tenant, channel string)

	// These functions read the node's current configuration.
	Rule    func(tenant, channel string) (r channelrule.Rule, known bool) // first matching channel rule
	Subject func(tenant, channel string) string                           // NATS subject for publishing to a channel
	// Reports whether hooks.url or the hooks of a path are set.
	HasHooks func() bool
	Overview
}

// Overview holds the data sources for the console and the "hawser trace" command.
type Overview struct {
	Steps func(length time.Duration, after int64) []*clusterv1.TrafficStep // this node's traffic history
	// Returns this node's connections to clients, NATS, load balancers and backends.
	Links    func() *clusterv1.LinksAnswer
	NATS     func() *api.NATS                             // returns nil if the state of NATS is unknown
	Webhooks func(context.Context) (*api.Webhooks, error) // state of the webhook receivers
	Tracer   *TracePublisher                              // sends this node's trace events
	// Reports whether a node's peer heartbeats have stopped; may be nil.
	IsSilent func(node string) bool
}

// Registry responds to requests about this node's sessions and channels, and merges the
// responses of all nodes. Its methods are safe for concurrent use.
type Registry struct {
	Deps
	handlers map[string]handler // by the name of the call
	queue    chan func()        // read-only requests from other nodes; never closed

	changeSlots chan struct{}  // limits how many session changes from other nodes run at once; never closed
	changes     sync.WaitGroup // tracks the session changes that are in progress

	archives            [2]*trafficArchive // of the fine and the coarse steps
	hasAskedForArchives atomic.Bool
}

// New returns a registry. The registry responds to other nodes only after both Listen and
// Run have been called.
func New(d Deps) *Registry {
	r := &Registry{
		Deps:        d,
		queue:       make(chan func(), maxQueuedRequests),
		changeSlots: make(chan struct{}, maxConcurrentChanges),
		archives:    [2]*trafficArchive{newTrafficArchive(traffic.Fine), newTrafficArchive(traffic.Coarse)},
	}
	r.handlers = map[string]handler{}
	r.addHandlers()
	return r
}

// Run handles the queued requests from other nodes until ctx is done.
func (r *Registry) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case answer := <-r.queue:
			answer()
		}
	}
}

// Listen subscribes to requests from other nodes and from backends. The stop function ends
// the subscriptions.
func (r *Registry) Listen() (stop func(), err error) {
	listens := []func() (func(), error){
		func() (func(), error) { return r.Fabric.Listen(whereSubject, "", r.handleWhere) },
		func() (func(), error) { return r.Fabric.Serve(presenceService, r.handlePresence) },
	}
	for name, h := range r.handlers {
		listens = append(listens, func() (func(), error) { return r.subscribeTopic(name, h) })
	}
	return membership.ListenAll(listens...)
}

// enqueue adds a request to the queue that Run processes, so that only one scan of all
// connections runs at a time. It returns false if the queue is full.
func (r *Registry) enqueue(answer func()) bool {
	select {
	case r.queue <- answer:
		return true
	default:
		return false
	}
}

// runConcurrently handles a request in its own goroutine. It is used for requests that wait
// for sessions or for the disk. It returns false if maxConcurrentChanges requests are
// already running.
func (r *Registry) runConcurrently(answer func()) bool {
	select {
	case r.changeSlots <- struct{}{}:
	default:
		return false
	}
	r.changes.Go(func() {
		defer func() { <-r.changeSlots }()
		answer()
	})
	return true
}

// subscribeTopic serves a call until stop is called. If a request is invalid or cannot be
// scheduled, no response is sent. The requesting node then reports this node as unresponsive.
func (r *Registry) subscribeTopic(name string, h handler) (stop func(), err error) {
	end, err := r.Fabric.Listen(nodecall.Subject(name, r.Node), "", func(_ string, request []byte, reply func([]byte)) {
		h.schedule(func() {
			switch response, err := r.runHandler(h, request); err {
			case nil:
				reply(response)
			case errPaused:
				reply([]byte(pausedResponse))
			}
		})
	})
	if err != nil {
		return nil, err
	}
	return func() {
		end()
		r.changes.Wait()
	}, nil
}

// pausedResponse is the response of a node whose sessions are out of reach during an in-place
// upgrade. It is neither valid protobuf nor valid JSON.
const pausedResponse = "\x00"

var errPaused = errors.New("registry: the node is being upgraded")

// runHandler returns the response of a handler, or errPaused.
func (r *Registry) runHandler(h handler, request []byte) (response []byte, err error) {
	if !r.Access.Gate.Run(func() { response, err = h.serve(request) }) {
		return nil, errPaused
	}
	return response, err
}
