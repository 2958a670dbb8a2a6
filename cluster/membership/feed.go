package membership

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// A node keeps its ring fresh, whatever breaks: by what the voters' group applies,
// else by what the leader broadcasts over NATS, else by what another node answers
// on the peer port.

// Subjects of the ring, behind _hw.
const (
	subjectDelta = "ring.delta" // RingUpdate of the leader, to all
	subjectGet   = "ring.get"   // RingGet to any voter, answered with a RingUpdate
	voterQueue   = "voters"
)

// Listen takes what other nodes say over NATS to this one as a member, until stop.
func (m *Member) Listen() (stop func(), err error) {
	return ListenAll(m.listenDelta, m.listenGet, m.listenHere)
}

// ListenAll calls each of listens; stop ends them all. After an error none is left.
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

// listenDelta takes what the leader broadcasts, until stop.
func (m *Member) listenDelta() (stop func(), err error) {
	return m.fabric.Listen(subjectDelta, "", func(_ string, data []byte, _ func([]byte)) { m.takeUpdate(data) })
}

// listenGet answers nodes that are behind, on a voter, until stop.
func (m *Member) listenGet() (stop func(), err error) {
	if m.Group == nil {
		return func() {}, nil
	}
	return m.fabric.Listen(subjectGet, voterQueue, func(_ string, data []byte, reply func([]byte)) { m.answerGet(data, reply) })
}

// takeView takes a view of the group, on raft's goroutine. The leader broadcasts it.
func (m *Member) takeView(v *ring.View) {
	update := placement.UpdateOf(v, m.Self)
	if m.Follower.Offer(update) && m.leader.IsHere() {
		m.broadcastRing(update)
	}
}

// broadcastRing sends an update to all nodes. Those that miss it learn from the
// answer to a heartbeat that they are behind.
func (m *Member) broadcastRing(update *clusterv1.RingUpdate) {
	data, err := proto.Marshal(update)
	if err == nil {
		err = m.fabric.Tell(subjectDelta, data)
	}
	if err != nil {
		m.log.Debug("the ring could not be sent", "err", err)
	}
}

func (m *Member) takeUpdate(data []byte) {
	update := new(clusterv1.RingUpdate)
	if err := proto.Unmarshal(data, update); err != nil {
		m.log.Warn("a ring was not understood", "err", err)
		return
	}
	m.offerUpdate(update)
}

// offerUpdate takes an update of this node's cluster: several clusters may use one
// NATS, and a node that has none yet follows no other's.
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

func (m *Member) answerGet(data []byte, reply func([]byte)) {
	get := new(clusterv1.RingGet)
	if proto.Unmarshal(data, get) != nil || get.GetClusterId() != "" && get.GetClusterId() != m.Follower.Update(0).GetClusterId() {
		return // another cluster on the same NATS asks its own voters
	}
	if answer, err := proto.Marshal(m.Follower.Update(get.GetModifyIndex())); err == nil {
		reply(answer)
	}
}

// noteBehind has FollowRing fetch the ring: another node has a newer one.
func (m *Member) noteBehind() {
	select {
	case m.behind <- struct{}{}:
	default: // it is about to
	}
}

// pollEvery is how often a node that is cut off from NATS asks another for the
// ring; the answer waits for a change, so this is only the pause after a
// failure.
const pollEvery = time.Second

// FollowRing fetches the ring whenever it is behind, until ctx ends. While NATS
// does not deliver it asks the voters on their peer ports.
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
			if m.Group == nil && m.fabric.Ready() != nil { // sooner than Connected, which trusts a link that hangs
				m.pollRing(ctx)
			}
		}
	}
}

// fetchRing asks any voter over NATS.
func (m *Member) fetchRing(ctx context.Context) {
	state := m.View().State
	question, err := proto.Marshal(&clusterv1.RingGet{ClusterId: state.GetClusterId(), ModifyIndex: state.GetModifyIndex()})
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := m.fabric.Ask(ctx, subjectGet, question)
	if err != nil {
		m.log.Debug("no voter answered with the ring", "err", err)
		return
	}
	m.takeUpdate(answer)
}

// pollRing asks the voters in turn, and waits for a change at the first that
// answers.
func (m *Member) pollRing(ctx context.Context) {
	state := m.View().State
	for _, n := range state.GetNodes() {
		if !n.GetVoterEligible() || n.GetId() == m.Self {
			continue
		}
		if update, err := m.askRing(ctx, n.GetId(), state.GetModifyIndex(), maxRingWait/2); err == nil {
			m.offerUpdate(update)
			return
		}
	}
}
