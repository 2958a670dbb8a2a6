package membership

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
	"hawser/proto/support/wakeup"
)

// A node has three sources of ring updates, so its ring stays current if one source fails.
// The sources are the node's own Raft member, the leader's broadcasts over NATS, and
// requests to the peer ports of other nodes.

// NATS subjects for ring updates, relative to the _hw prefix.
const (
	subjectDelta = "ring.delta" // the leader broadcasts a RingUpdate to all nodes
	subjectGet   = "ring.get"   // any voter responds to a RingGet with a RingUpdate
	voterQueue   = "voters"
)

// Listen subscribes to ring updates, ring requests and NATS checks. The returned stop
// function ends the subscriptions.
func (m *Member) Listen() (stop func(), err error) {
	return ListenAll(m.listenDelta, m.listenGet, m.listenHere)
}

// ListenAll calls each of the given functions to start a listener. It returns a function
// that stops all of the listeners. If a listener fails to start, ListenAll stops the
// listeners that have already started.
func ListenAll(listens ...func() (stop func(), err error)) (stop func(), err error) {
	var stops []func()
	stop = func() {
		for _, s := range stops {
			s()
		}
	}
	for _, listen := range listens {
		s, err := listen()
		if err != nil {
			stop()
			return nil, err
		}
		stops = append(stops, s)
	}
	return stop, nil
}

// listenDelta subscribes to the leader's ring broadcasts.
func (m *Member) listenDelta() (stop func(), err error) {
	return m.fabric.Listen(subjectDelta, "", func(_ string, data []byte, _ func([]byte)) { m.handleUpdate(data) })
}

// listenGet serves ring requests from nodes that are behind. It does nothing on a node that
// cannot vote.
func (m *Member) listenGet() (stop func(), err error) {
	if m.Group == nil {
		return func() {}, nil
	}
	return m.fabric.Listen(subjectGet, voterQueue, func(_ string, data []byte, reply func([]byte)) {
		m.serveRingGet(data, reply)
	})
}

// handleView passes a new view from the Raft group to the Follower. If this node is the
// leader, handleView also broadcasts the view. It runs on raft's goroutine.
func (m *Member) handleView(v *ring.View) {
	update := placement.UpdateOf(v, m.Self)
	if m.Follower.Offer(update) && m.leader.IsLocal() {
		m.broadcastRing(update)
	}
}

// broadcastRing sends a ring update to all nodes. A node that misses the update detects
// this from the response to its next heartbeat.
func (m *Member) broadcastRing(update *clusterv1.RingUpdate) {
	data, err := proto.Marshal(update)
	if err == nil {
		err = m.fabric.Tell(subjectDelta, data)
	}
	if err != nil {
		m.log.Debug("cannot broadcast the ring", "err", err)
	}
}

func (m *Member) handleUpdate(data []byte) {
	update := new(clusterv1.RingUpdate)
	if err := proto.Unmarshal(data, update); err != nil {
		m.log.Warn("cannot decode a ring update", "err", err)
		return
	}
	m.offerUpdate(update)
}

// offerUpdate passes an update to the Follower if the update belongs to this node's
// cluster. Several clusters may share one NATS system, so a node ignores all updates until
// it has a cluster ID.
func (m *Member) offerUpdate(update *clusterv1.RingUpdate) {
	id := ""
	if g := m.leader.group.Load(); g != nil {
		id = g.ClusterID()
	}
	if id == "" {
		id = m.ClusterID()
	}
	if id != "" && id == update.GetClusterId() {
		m.Follower.Offer(update)
	}
}

func (m *Member) serveRingGet(data []byte, reply func([]byte)) {
	get := new(clusterv1.RingGet)
	if proto.Unmarshal(data, get) != nil {
		return
	}
	if get.GetClusterId() != "" && get.GetClusterId() != m.Follower.Update(0).GetClusterId() {
		return // the request is for another cluster that shares this NATS deployment
	}
	if answer, err := proto.Marshal(m.Follower.Update(get.GetModifyIndex())); err == nil {
		reply(answer)
	}
}

// requestRingFetch notifies FollowRing that another node has a newer ring, so that
// FollowRing fetches it.
func (m *Member) requestRingFetch() {
	wakeup.Send(m.behind)
}

// pollEvery is how often a node without NATS polls other nodes for the ring. The requests
// are long polls, so the interval mostly acts as a retry delay.
const pollEvery = time.Second

// FollowRing fetches the latest ring whenever this node's copy is out of date. While NATS
// is unavailable, it polls the voters on their peer ports. It returns when ctx is done.
func (m *Member) FollowRing(ctx context.Context) {
	ticker := ticks.New(pollEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.behind:
			m.fetchRing(ctx)
		case <-ticker.C:
			// The Ready method detects a hung connection sooner than the Connected method does.
			if m.Group == nil && m.fabric.Ready() != nil {
				m.pollRing(ctx)
			}
		}
	}
}

// fetchRing requests the ring from any voter over NATS.
func (m *Member) fetchRing(ctx context.Context) {
	state := m.View().State
	request, err := proto.Marshal(&clusterv1.RingGet{
		ClusterId:   state.GetClusterId(),
		ModifyIndex: state.GetModifyIndex(),
	})
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err := m.fabric.Ask(ctx, subjectGet, request)
	if err != nil {
		m.log.Debug("no voter responded to the ring request", "err", err)
		return
	}
	m.handleUpdate(answer)
}

// pollRing long-polls the first reachable voter for a newer ring.
func (m *Member) pollRing(ctx context.Context) {
	state := m.View().State
	for _, n := range state.GetNodes() {
		if !n.GetVoterEligible() || n.GetId() == m.Self {
			continue
		}
		if update, err := m.requestRing(ctx, n.GetId(), state.GetModifyIndex(), maxRingWait/2); err == nil {
			m.offerUpdate(update)
			return
		}
	}
}
