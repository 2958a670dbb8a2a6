package checkup

import (
	"fmt"
	"slices"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
)

// heartbeatFresh is less than the timeout of a probe, so a heartbeat of this age was sent after a probe
// that has timed out.
const heartbeatFresh = 1500 * time.Millisecond

// HasFailed reports whether no node can reach n. If no node has probed n, the result follows the ring.
func (s State) HasFailed(n api.Node) bool {
	if s.isReached(n.ID) || n.PausedSince != nil || s.isSlowNow(n.ID) {
		return false
	}
	return s.failedProbe(n.ID) != nil || !isRunning(n)
}

// A quorum is a group of nodes of which a majority must be running.
type quorum struct {
	members               []string
	name, effect, runbook string
}

func (s State) quorums() []quorum {
	all := []quorum{
		{idsOf(s.CoreNodes()), "core nodes", "no node is ready", coreDownRunbook},
		{s.voterIDs(), "Raft voters", "the cluster has no leader", "lost-quorum"},
	}
	if s.Cluster.NATS == nil || len(s.CoreNodes()) == 0 {
		return all
	}
	for _, stream := range s.Cluster.NATS.Streams {
		q := quorum{
			name:    "replicas of stream " + stream.Name,
			effect:  "its data is unavailable",
			runbook: coreDownRunbook,
		}
		for _, c := range stream.Copies {
			q.members = append(q.members, c.Server)
		}
		all = append(all, q)
	}
	return all
}

// findFailedNodes returns the causes for the nodes that have failed, starting with the most serious one.
func (s State) findFailedNodes() (all []cause) {
	failed := filter(s.Nodes.Nodes, s.HasFailed)
	if s.mayBeIsolated(failed) {
		return []cause{s.describeIsolation(failed)}
	}
	for _, group := range s.quorums() {
		isMember := func(n api.Node) bool { return slices.Contains(group.members, n.ID) }
		down := filter(failed, isMember)
		if len(down) > 0 && 2*len(down) >= len(group.members) {
			what := fmt.Sprintf(
				"%d of %d %s are down, so %s: %s; start or reconnect them, because the cluster cannot replace them",
				len(down), len(group.members), group.name, group.effect, s.describeFailures(down))
			all = append(all, s.newCause(idsOf(down), group.runbook, what))
			failed = slices.DeleteFunc(failed, isMember)
		}
	}
	var others []api.Node
	for _, n := range failed {
		if n.NATSRole == api.RoleCore {
			all = append(all, s.newCause([]string{n.ID}, coreDownRunbook,
				"core node "+s.describeFailure(n)+"; "+s.firstAid(n)+", "+s.describeReplacement(n)))
		} else {
			others = append(others, n)
		}
	}
	if len(others) > 0 {
		all = append(all, s.describeOtherFailures(others))
	}
	for i := range all {
		all[i].isTotal = true
	}
	return all
}

// mayBeIsolated reports whether the probing node has had no response at all, not even a refusal.
func (s State) mayBeIsolated(failed []api.Node) bool {
	hasResponded := func(n api.Node) bool { p := s.failedProbe(n.ID); return p == nil || p.Refused }
	return len(failed) > 1 && len(failed) == len(s.Nodes.Nodes)-1 && s.Cluster.Source.Consistency == "stale" &&
		!slices.ContainsFunc(failed, hasResponded)
}

func (s State) describeIsolation(others []api.Node) cause {
	self := s.Reachability.Node
	c := s.newCause(nil, "network-partition", fmt.Sprintf(
		"%s cannot reach any other node; if %s are running, repair the network of %s, and otherwise start them",
		self,
		abridgeNodes(idsOf(others)),
		self,
	))
	c.isTotal, c.isVital = true, true
	return c
}

// describeOtherFailures returns one cause for the failed nodes that are not core nodes.
func (s State) describeOtherFailures(nodes []api.Node) cause {
	n := nodes[0]
	runbook := map[string]string{"down": "a-node-was-evicted", "left": "a-node-has-stopped"}[n.State]
	if runbook == "" {
		runbook = "a-node-is-not-responding"
	}
	if len(nodes) > 1 {
		return s.newCause(idsOf(nodes), runbook, fmt.Sprintf(
			"%d nodes are down: %s; start or reconnect them, or run hawser node remove for those that are lost",
			len(nodes), s.describeFailures(nodes)))
	}
	return s.newCause(idsOf(nodes), runbook,
		fmt.Sprintf("node %s; %s, or run hawser node remove %s if it is no longer needed",
			s.describeFailure(n), s.firstAid(n), n.ID))
}

func (s State) describeFailures(nodes []api.Node) string {
	var parts []string
	for _, n := range nodes {
		parts = append(parts, s.describeFailure(n))
	}
	return abridgeNodes(parts)
}

func (s State) describeFailure(n api.Node) string {
	switch p := s.failedProbe(n.ID); {
	case n.State == "left":
		return n.ID + " was shut down"
	case p == nil:
		return n.ID + " is down"
	case p.Refused:
		return n.ID + " has stopped"
	case n.Status != nil && time.Duration(n.Status.HeartbeatAgeMS)*time.Millisecond < heartbeatFresh:
		return fmt.Sprintf("%s is running, but no node can connect to it (%s)", n.ID, p.Error)
	}
	return n.ID + " does not respond"
}

func (s State) firstAid(n api.Node) string {
	p := s.failedProbe(n.ID)
	hasStopped := p != nil && p.Refused
	if n.State == "left" || hasStopped {
		return "start it"
	}
	return "check its process, machine and network"
}

// describeReplacement says what happens to the role of a failed core node.
func (s State) describeReplacement(n api.Node) string {
	isSuccessor := func(o api.Node) bool {
		return o.NATSRole == api.RoleClient && o.State == "active" && !s.HasFailed(o)
	}
	switch {
	case s.Cluster.Core == nil || !slices.ContainsFunc(s.Nodes.Nodes, isSuccessor):
		return "because no other node can take its role"
	case s.Cluster.Frozen:
		return "because no other node takes its role while the ring is frozen"
	case isRunning(n):
		return fmt.Sprintf("or another node takes its role in about %d minutes", ring.CoreLostAfter/time.Minute)
	}
	return "or another node takes its role at " + n.StateSince.Add(ring.CoreLostAfter).UTC().Format("15:04:05 MST")
}

// findNATSLoss returns a cause for the nodes that have lost their connection to external NATS.
func (s State) findNATSLoss() []cause {
	if s.Reachability == nil || len(s.CoreNodes()) > 0 {
		return nil
	}
	var apart []string
	for _, r := range s.Reachability.Reports {
		if !r.NATSConnected {
			apart = append(apart, r.ID)
		}
	}
	switch len(apart) {
	case 0:
		return nil
	case len(s.Reachability.Reports):
		c := s.newCause(nil, "nats-loss",
			"no node is connected to NATS; start or repair the NATS servers, and the nodes reconnect by themselves")
		c.isVital = true
		return []cause{c}
	}
	return []cause{
		s.newCause(apart, "nats-loss", fmt.Sprintf(
			"the connection of %s to NATS is down; check the NATS servers and the network between them",
			abridgeNodes(apart))),
	}
}
