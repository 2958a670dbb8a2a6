package detector

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/health"
	clusterv1 "hawser/proto/cluster/v1"
)

// Size limits of a heartbeat.
const (
	maxRoundTrips = 64 // number of round-trip samples (see feed.proto); the default EchoInterval produces 33 per second
	maxPeers      = 64
	maxTroubles   = 16
	maxGroups     = 64 // number of client groups whose round-trip times are compared
	maxRelease    = 64 // length of the release name, in bytes
)

// beatLoop sends a heartbeat once per interval, with ±10% jitter, until Close is called.
func (c *Monitor) beatLoop() {
	for {
		c.beats.Add(1)
		next := time.Now().Add(c.withJitter(c.policy().Heartbeat))
		if b := c.deps.Self(); b != nil {
			b.Seq = c.HeartbeatSeq()
			c.ownIncarnation.Store(b.GetIncarnation())
			c.sendHeartbeat(b, next)
		}
		if !sleepUntil(c.ctx, next) {
			return
		}
	}
}

// HeartbeatSeq returns the sequence number of the latest heartbeat.
func (c *Monitor) HeartbeatSeq() uint64 { return c.cfg.HeartbeatSeq + c.beats.Load() }

// sendHeartbeat sends one heartbeat and waits for the acknowledgment. It stops waiting when
// the next heartbeat is due.
func (c *Monitor) sendHeartbeat(b *clusterv1.Heartbeat, next time.Time) {
	view := c.deps.View()
	b.Version, b.RingHash = view.State.GetVersion(), view.State.GetRingHash()
	c.mu.Lock()
	trips := c.echoes.Flush()
	b.RttUs, b.Peers = trips[:min(len(trips), maxRoundTrips)], c.peers
	c.peers = nil
	b.ClockAheadUs, b.ClockOf = c.clock.ahead.Microseconds(), c.clock.of
	c.mu.Unlock()
	data, err := proto.Marshal(b)
	if err != nil {
		c.log.Error("cannot encode heartbeat", "err", err)
		return
	}
	ctx, cancel := context.WithDeadline(c.ctx, next)
	defer cancel()
	c.count.beats.Add(1)
	clock, sent := c.deps.Now(), time.Now()
	answer, err := c.deps.Gossip.Ask(ctx, "hb."+c.cfg.NodeID, data)
	if err != nil {
		return // a missing leader or a lost NATS connection is logged elsewhere
	}
	ack := new(clusterv1.HeartbeatAck)
	if err := proto.Unmarshal(answer, ack); err != nil {
		return
	}
	trip := time.Since(sent)
	c.compareClock(ack, clock.Add(trip/2), trip)
	c.handleAck(ack)
}

// handleAck records the current leader and calls OnBehind if the leader has a newer ring.
func (c *Monitor) handleAck(ack *clusterv1.HeartbeatAck) {
	c.count.acks.Add(1)
	c.mu.Lock()
	c.leader, c.leaderAt = ack.GetLeader(), time.Now()
	c.mu.Unlock()
	state := c.deps.View().State
	hasDiverged := ack.GetModifyIndex() == state.GetModifyIndex() && ack.GetRingHash() != state.GetRingHash()
	behind := ack.GetModifyIndex() > state.GetModifyIndex() || hasDiverged
	if behind && c.deps.OnBehind != nil {
		c.deps.OnBehind(ack)
	}
}

// handleHeartbeat handles an incoming heartbeat on a voter.
func (c *Monitor) handleHeartbeat(subject string, data []byte, reply func([]byte)) {
	b := new(clusterv1.Heartbeat)
	state := c.deps.View().State
	err := proto.Unmarshal(data, b)
	if err != nil || subject != "hb."+b.GetNode() || b.GetClusterId() != state.GetClusterId() {
		c.count.ignored.Add(1)
		c.noteStranger(b.GetClusterId(), state.GetClusterId())
		return
	}
	b.RttUs = b.RttUs[:min(len(b.RttUs), maxRoundTrips)]
	b.Peers = b.Peers[:min(len(b.Peers), maxPeers)]
	b.Troubles = b.Troubles[:min(len(b.Troubles), maxTroubles)]
	b.RoundTrips = b.RoundTrips[:min(len(b.RoundTrips), maxGroups)]
	b.Release = b.Release[:min(len(b.Release), maxRelease)]
	c.mu.Lock()
	counts := false
	if c.detector != nil {
		counts = c.detector.RecordHeartbeat(time.Now(), b)
	}
	c.mu.Unlock()
	if counts {
		c.count.received.Add(1)
	} else {
		c.count.ignored.Add(1)
	}
	// Acknowledge ignored heartbeats too, so that an evicted or unknown node learns that it
	// must fetch the new ring.
	if p := c.deps.Placement(); p != nil && p.IsLeader() {
		c.acknowledge(state, reply)
	}
}

func (c *Monitor) acknowledge(state *clusterv1.State, reply func([]byte)) {
	c.mu.Lock()
	middle := c.medianOffset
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

// broadcastLoads sends the session count of every node to all nodes.
func (c *Monitor) broadcastLoads(p Placement, fleet []health.Status) {
	state := c.deps.View().State
	loads := &clusterv1.Loads{
		ClusterId:  state.GetClusterId(),
		From:       c.cfg.NodeID,
		Term:       p.Term(),
		Nodes:      health.PolicyOf(state.GetHealth()).Loads(fleet),
		Overloaded: c.isOverloadShared(),
	}
	addCapacities(loads, fleet)
	if data, err := proto.Marshal(loads); err == nil {
		_ = c.deps.Gossip.Tell("loads", data) // if this load report is lost, the next report replaces it
	}
}

// addCapacities records in the load report which nodes can accept new clients.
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

func (c *Monitor) handleLoads(_ string, data []byte, _ func([]byte)) {
	loads := new(clusterv1.Loads)
	if proto.Unmarshal(data, loads) != nil || loads.GetClusterId() != c.deps.View().State.GetClusterId() {
		return
	}
	if c.deps.OnLoads != nil {
		c.deps.OnLoads(loads)
	}
}
