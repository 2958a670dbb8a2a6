package detector

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
)

// Limits of one heartbeat, on both sides.
const (
	maxRoundTrips = 64 // feed.proto; at the default EchoInterval there are 33
	maxPeers      = 64
	maxTroubles   = 16
	maxGroups     = 64 // of clients, whose round trips are compared
	maxRelease    = 64 // bytes of its name
)

// beatLoop sends a heartbeat each interval, 10 % more or less, until Close.
func (c *Control) beatLoop() {
	for seq := uint64(1); ; seq++ {
		next := time.Now().Add(c.spread(c.policy().Heartbeat))
		if b := c.deps.Self(); b != nil {
			b.Seq = seq
			c.own.Store(b.GetIncarnation())
			c.beat(b, next)
		}
		if !sleep(c.ctx, next) {
			return
		}
	}
}

// beat sends one heartbeat and waits for the ack, at most until next.
func (c *Control) beat(b *clusterv1.Heartbeat, next time.Time) {
	view := c.deps.View()
	b.Version, b.RingHash = view.State.GetVersion(), view.State.GetRingHash()
	c.mu.Lock()
	trips := c.echoes.Take()
	b.RttUs, b.Peers = trips[:min(len(trips), maxRoundTrips)], c.peers
	c.peers = nil
	b.ClockAheadUs, b.ClockOf = c.clock.ahead.Microseconds(), c.clock.of
	c.mu.Unlock()
	data, err := proto.Marshal(b)
	if err != nil {
		c.log.Error("heartbeat cannot be encoded", "err", err)
		return
	}
	ctx, cancel := context.WithDeadline(c.ctx, next)
	defer cancel()
	c.count.beats.Add(1)
	clock, sent := c.deps.Now(), time.Now()
	answer, err := c.deps.Gossip.Ask(ctx, "hb."+c.cfg.NodeID, data)
	if err != nil {
		return // no leader, or no NATS: other conditions log it
	}
	ack := new(clusterv1.HeartbeatAck)
	if err := proto.Unmarshal(answer, ack); err != nil {
		return
	}
	trip := time.Since(sent)
	c.compare(ack, clock.Add(trip/2), trip)
	c.takeAck(ack)
}

// takeAck stores which node leads, and asks for a newer ring when the leader has one.
func (c *Control) takeAck(ack *clusterv1.HeartbeatAck) {
	c.count.acks.Add(1)
	c.mu.Lock()
	c.leader, c.leaderAt = ack.GetLeader(), time.Now()
	c.mu.Unlock()
	state := c.deps.View().State
	behind := ack.GetModifyIndex() > state.GetModifyIndex() ||
		ack.GetModifyIndex() == state.GetModifyIndex() && ack.GetRingHash() != state.GetRingHash()
	if behind && c.deps.OnBehind != nil {
		c.deps.OnBehind(ack)
	}
}

// takeBeat is the voters' handler of heartbeats.
func (c *Control) takeBeat(subject string, data []byte, reply func([]byte)) {
	b := new(clusterv1.Heartbeat)
	state := c.deps.View().State
	if err := proto.Unmarshal(data, b); err != nil || subject != "hb."+b.GetNode() || b.GetClusterId() != state.GetClusterId() {
		c.count.ignored.Add(1)
		return
	}
	b.RttUs = b.RttUs[:min(len(b.RttUs), maxRoundTrips)]
	b.Peers = b.Peers[:min(len(b.Peers), maxPeers)]
	b.Troubles = b.Troubles[:min(len(b.Troubles), maxTroubles)]
	b.RoundTrips = b.RoundTrips[:min(len(b.RoundTrips), maxGroups)]
	b.Release = b.Release[:min(len(b.Release), maxRelease)]
	c.mu.Lock()
	counts := c.detector != nil && c.detector.Beat(time.Now(), b)
	c.mu.Unlock()
	if counts {
		c.count.heard.Add(1)
	} else {
		c.count.ignored.Add(1)
	}
	// A node that is not in the ring, or was evicted, learns it by the ack.
	if p := c.deps.Placement(); p != nil && p.IsLeader() {
		c.acknowledge(state, reply)
	}
}

func (c *Control) acknowledge(state *clusterv1.State, reply func([]byte)) {
	c.mu.Lock()
	middle := c.middle
	c.mu.Unlock()
	data, err := proto.Marshal(&clusterv1.HeartbeatAck{
		Version:       state.GetVersion(),
		RingHash:      state.GetRingHash(),
		Leader:        c.cfg.NodeID,
		ModifyIndex:   state.GetModifyIndex(),
		TimeUs:        c.deps.Now().UnixMicro(),
		MiddleAheadUs: middle,
	})
	if err == nil {
		reply(data)
	}
}

// tellLoads sends all nodes how many sessions each has.
func (c *Control) tellLoads(p Placement, fleet []health.Status) {
	state := c.deps.View().State
	loads := &clusterv1.Loads{ClusterId: state.GetClusterId(), From: c.cfg.NodeID, Term: p.Term(), Nodes: health.PolicyOf(state.GetHealth()).Loads(fleet)}
	addCapacities(loads, fleet)
	if data, err := proto.Marshal(loads); err == nil {
		_ = c.deps.Gossip.Tell("loads", data) // the next one comes in two seconds
	}
}

// addCapacities records which nodes have room for new clients.
func addCapacities(loads *clusterv1.Loads, fleet []health.Status) {
	beats := make(map[string]*clusterv1.Heartbeat, len(fleet))
	for _, s := range fleet {
		beats[s.Node] = s.Heartbeat
	}
	for _, load := range loads.GetNodes() {
		b := beats[load.GetNode()]
		load.Saturated, load.HasRoom = b.GetSaturated(), b.GetReady() && !b.GetSaturated()
	}
}

func (c *Control) takeLoads(_ string, data []byte, _ func([]byte)) {
	loads := new(clusterv1.Loads)
	if proto.Unmarshal(data, loads) != nil || loads.GetClusterId() != c.deps.View().State.GetClusterId() {
		return
	}
	if c.deps.OnLoads != nil {
		c.deps.OnLoads(loads)
	}
}
