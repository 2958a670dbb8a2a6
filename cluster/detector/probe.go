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

// target is a node to be probed.
type target struct {
	node, addr  string
	incarnation uint64
}

// probeLoop probes the successors each ProbeInterval, until Close.
func (c *Control) probeLoop() {
	for {
		next := time.Now().Add(c.spread(c.cfg.ProbeInterval))
		c.probeSuccessors()
		if !sleep(c.ctx, next) {
			return
		}
	}
}

// probeSuccessors keeps the results for the next heartbeat, and passes them to this
// node's own detector.
func (c *Control) probeSuccessors() {
	targets := successors(c.deps.View(), c.cfg.NodeID, c.cfg.Successors)
	seen := make([]*clusterv1.PeerSeen, len(targets))
	var probes sync.WaitGroup
	for i, t := range targets {
		probes.Go(func() {
			result, rtt := c.probe(c.ctx, t, c.cfg.ProbeTimeout)
			seen[i] = &clusterv1.PeerSeen{Node: t.node, Reachable: result.Reachable, RttUs: uint32(rtt.Microseconds())}
			c.probed(result)
		})
	}
	probes.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers = seen
}

// probed passes a result to this voter's detector.
func (c *Control) probed(p health.Probe) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.detector != nil && c.ctx.Err() == nil {
		c.detector.Probed(time.Now(), p)
	}
}

// probe asks once. An answer of a later incarnation counts: the node lives. This node
// itself is always reached, and not through its own port: a voter whose own heartbeats
// are late, on a busy machine, would otherwise keep a connection to itself.
func (c *Control) probe(ctx context.Context, t target, timeout time.Duration) (result health.Probe, rtt time.Duration) {
	result = health.Probe{By: c.cfg.NodeID, Node: t.node, Incarnation: t.incarnation}
	if t.node == c.cfg.NodeID {
		result.Reachable = true
		return result, 0
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, rtt, err := c.deps.Prober.Probe(ctx, t.node, t.addr)
	if err != nil {
		result.Refused = isRefused(err)
		return result, 0
	}
	result.Reachable = answer.GetNode() == t.node && answer.GetIncarnation() >= t.incarnation
	return result, rtt
}

// isRefused reports whether the machine answers and no process listens there.
func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
}

// successors are the n nodes after self by id that are in the ring or on their
// way, in a circle: so each node is probed by n others.
func successors(v *ring.View, self string, n int) []target {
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
