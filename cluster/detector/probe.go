package detector

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"hawser/cluster/health"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// target is a node to probe.
type target struct {
	node, addr  string
	incarnation uint64
}

// probeLoop probes this node's successors (the next nodes in ID order) every ProbeInterval
// until Close is called.
func (c *Monitor) probeLoop() {
	for {
		next := time.Now().Add(c.withJitter(c.cfg.ProbeInterval))
		c.probeSuccessors()
		if !sleepUntil(c.ctx, next) {
			return
		}
	}
}

// probeSuccessors probes the successors and saves the results for the next heartbeat. It
// also passes the results to this node's health detector.
func (c *Monitor) probeSuccessors() {
	targets := successorTargets(c.deps.View(), c.cfg.NodeID, c.cfg.Successors)
	seen := make([]*clusterv1.PeerSeen, len(targets))
	var probes sync.WaitGroup
	for i, t := range targets {
		probes.Go(func() {
			result, rtt := c.probe(c.ctx, t, c.cfg.ProbeTimeout)
			seen[i] = &clusterv1.PeerSeen{Node: t.node, Reachable: result.Reachable, RttUs: uint32(rtt.Microseconds())}
			c.recordProbe(result)
		})
	}
	probes.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers = seen
}

// recordProbe passes a probe result to the health detector, if this node is running one.
func (c *Monitor) recordProbe(p health.Probe) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector != nil && c.ctx.Err() == nil {
		c.detector.RecordProbe(time.Now(), p)
	}
}

// probe sends one probe. A response from a later incarnation counts as a success, because
// it shows that the node is alive.
//
// The local node is always considered reachable and is never probed. Otherwise, a busy
// voter whose own heartbeats arrive late would keep a connection open to itself.
func (c *Monitor) probe(ctx context.Context, t target, timeout time.Duration) (result health.Probe, rtt time.Duration) {
	result = health.Probe{By: c.cfg.NodeID, Node: t.node, Incarnation: t.incarnation}
	if t.node == c.cfg.NodeID {
		result.Reachable = true
		return result, 0
	}
	ctx, cancel := context.WithTimeout(ctx, c.extend(timeout))
	defer cancel()
	answer, rtt, err := c.deps.Prober.Probe(ctx, t.node, t.addr)
	if err != nil {
		result.Refused = isRefused(err)
		return result, 0
	}
	result.Reachable = answer.GetNode() == t.node && answer.GetIncarnation() >= t.incarnation
	return result, rtt
}

// isRefused reports whether err indicates that the machine is reachable but the process is
// not running.
func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
}

// successorTargets returns the n running nodes that follow "self" in ID order, wrapping
// around at the end. Every node is therefore probed by n other nodes.
func successorTargets(v *ring.View, self string, n int) []target {
	var others []*clusterv1.Node
	for _, r := range v.State.GetNodes() {
		switch r.GetState() {
		case clusterv1.NodeState_NODE_STATE_DOWN, clusterv1.NodeState_NODE_STATE_LEFT:
			continue
		}
		if r.GetId() != self && r.GetPeerAddr() != "" {
			others = append(others, r)
		}
	}
	first, _ := slices.BinarySearchFunc(others, self, func(r *clusterv1.Node, id string) int { return strings.Compare(r.GetId(), id) })
	targets := make([]target, 0, min(n, len(others)))
	for i := range min(n, len(others)) {
		r := others[(first+i)%len(others)]
		targets = append(targets, target{r.GetId(), r.GetPeerAddr(), r.GetIncarnation()})
	}
	return targets
}
