package checkup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
)

// wholeCluster is the value of Finding.Where for a problem that is not specific to one
// node.
const wholeCluster = "cluster"

// ReleaseRunbook is the anchor of the runbook section about software releases that cause
// jitter in client round-trip times.
const ReleaseRunbook = "a-release-causes-jitter"

// acmeRunbook is the anchor of the runbook section about the certificate that all nodes share.
const acmeRunbook = "an-acme-order-fails"

// LinkRunbook is the anchor of the runbook section about links between regions.
const LinkRunbook = "a-region-link-is-down"

// NodeLinkRunbook is the anchor of the runbook section about a broken link between two nodes.
const NodeLinkRunbook = "the-link-between-two-nodes-is-broken"

// SharingRunbook is the anchor of the runbook section about regions with different channel rules.
const SharingRunbook = "regions-share-different-channels"

// CredentialsRunbook is the anchor of the runbook section about credentials that no node checks.
const CredentialsRunbook = "a-credential-has-no-effect"

// TenantsRunbook is the anchor of the runbook section about regions with different tenants.
const TenantsRunbook = "regions-have-different-tenants"

// Anchors of other runbook sections that several checks refer to.
const (
	coreDownRunbook  = "a-core-node-is-down"
	diskRunbook      = "disk-full"
	notReadyRunbook  = "a-node-is-not-ready"
	unhealthyRunbook = "a-node-is-unhealthy"
	behindRunbook    = "a-raft-log-stays-behind"
)

// heartbeatLate is the maximum acceptable age of a heartbeat. A node with an older
// heartbeat is reported, even if the failure detector has not flagged it.
const heartbeatLate = 10 * time.Second

// State holds the admin API's responses about a cluster at one point in time. Voters is
// empty if the responding node could not list the Raft group. Reachability may be nil.
type State struct {
	Cluster      *api.Cluster
	Nodes        *api.Nodes
	Voters       *api.RaftServers
	Reachability *api.Reachability
}

// Findings returns every problem in the cluster separately, with causes before their effects. Diagnose groups them.
func (s State) Findings() []api.Finding {
	s, all := s.withoutDeparted(), new(findings)
	s.checkStreams(all)
	s.checkCore(all)
	s.checkZones(all)
	s.checkCluster(all)
	s.checkReleases(all)
	s.checkVersions(all)
	*all = append(*all, s.SettingsFindings()...)
	for _, n := range s.Nodes.Nodes {
		s.checkNode(n, all)
	}
	all.mergeShared(acmeRunbook)
	all.mergeShared(LinkRunbook)
	all.mergeShared(NodeLinkRunbook)
	all.mergeShared(SharingRunbook)
	all.mergeShared(TenantsRunbook)
	Sort(*all)
	return *all
}

type findings []api.Finding

func (f *findings) add(where, runbook, format string, args ...any) {
	*f = append(*f, api.Finding{Where: where, What: fmt.Sprintf(format, args...), Runbook: runbook})
}

// mergeShared replaces identical findings of several nodes with one finding for the cluster.
// It affects only findings for the given runbook section.
func (f *findings) mergeShared(runbook string) {
	first, merged := map[string]int{}, (*f)[:0]
	for _, finding := range *f {
		if finding.Runbook == runbook {
			if i, seen := first[finding.What]; seen {
				merged[i].Where = wholeCluster
				continue
			}
			first[finding.What] = len(merged)
		}
		merged = append(merged, finding)
	}
	*f = merged
}

// TwoServers describes a cluster for which HasTwoServers is true.
const TwoServers = "two nodes tolerate no failure: if either one stops, the other is not ready and has no history; " +
	"add a third node or remove one"

// HasTwoServers reports whether the cluster has exactly two nodes with embedded NATS. Such a
// cluster fails more often than a single node, because JetStream needs both servers.
func HasTwoServers(c *api.Cluster) bool {
	nodes := 0
	for _, n := range c.Nodes {
		nodes += n
	}
	if nodes != 2 || c.NATS == nil {
		return false
	}
	servers := c.NATS.Servers
	return len(servers) == 2 && servers[0].Member && servers[1].Member
}

func (s State) checkCluster(all *findings) {
	c := s.Cluster
	switch {
	case c.Leader == "":
		all.add(wholeCluster, "lost-quorum",
			"%s has no leader because it is isolated or the quorum is lost; all findings reflect only this node's view",
			c.Source.Node)
	case c.Source.Consistency == "stale":
		all.add(wholeCluster, "lost-quorum",
			"%s did not receive a response from the leader %s; all findings reflect only this node's view",
			c.Source.Node, c.Leader)
	case HasTwoServers(c):
		all.add(wholeCluster, "a-cluster-of-two-nodes", TwoServers)
	case c.NATS != nil && slices.ContainsFunc(c.NATS.Streams, func(s api.NATSStream) bool { return s.Reason != "" }):
		// checkStreams reports the outage itself.
	case c.Survives != nil && *c.Survives == 0 && len(s.Nodes.Nodes) > 2:
		all.add(wholeCluster, "low-failure-tolerance",
			"the cluster cannot tolerate a node failure; "+
				"losing one more node would make history unavailable or prevent ring changes")
	}
	if c.Frozen {
		all.add(wholeCluster, "frozen-ring", "the ring is frozen: %s", cmp.Or(c.FrozenReason, "no reason given"))
	}
}

// checkStreams reports problems with the embedded NATS servers and the stream replicas.
func (s State) checkStreams(all *findings) {
	nats := s.Cluster.NATS
	if nats == nil {
		return
	}
	for _, server := range nats.Servers {
		switch {
		case s.isClientNode(server.Node):
			all.add(server.Node, CoreRunbook,
				"the node is no longer a core node, but its NATS server is still a member of JetStream: %s",
				cmp.Or(server.Reason, "removal is pending"))
		case !server.Member:
			all.add(server.Node, "a-node-removal-is-incomplete",
				"the node was removed, but its NATS server is still a member of JetStream: %s",
				cmp.Or(server.Reason, "removal is pending"))
		case !server.Up:
			all.add(server.Node, "low-failure-tolerance",
				"the embedded NATS server is not responding; if the node is running, "+
					"check that it can reach the other nodes' NATS servers and uses the same NATS credentials")
		}
	}
	listed, _, omitted := AbridgeStreams(nats.Streams)
	for _, stream := range listed {
		switch {
		case stream.Reason != "":
			all.add(wholeCluster, "nats-loss", "JetStream stream %s is unavailable: %s", stream.Name, stream.Reason)
		case stream.Missing > 0:
			all.add(wholeCluster, "low-failure-tolerance",
				"JetStream stream %s has %d of %d healthy replicas: %s", stream.Name,
				max(stream.Replicas, len(stream.Copies))-stream.Missing, stream.Replicas, CopiesOn(stream))
		}
	}
	if omitted > 0 {
		all.add(wholeCluster, "low-failure-tolerance", "%d more JetStream streams of tenants are unavailable or lack "+
			"replicas; hawser cluster status -o json lists them", omitted)
	}
}

// CopiesOn lists the replicas of a stream and marks the leader with an asterisk. An example
// result is "node-1 *, node-2, node-3 (12 behind)".
func CopiesOn(s api.NATSStream) string {
	var on []string
	for _, c := range s.Copies {
		if c.Server == "" {
			continue // standalone server
		}
		name := c.Server
		if c.Server == s.Leader {
			name += " *"
		}
		switch {
		case !c.Up:
			name += " (down)"
		case !c.Whole && c.Lag > 0:
			name += fmt.Sprintf(" (%d behind)", c.Lag)
		case !c.Whole:
			name += " (catching up)"
		}
		on = append(on, name)
	}
	return strings.Join(on, ", ")
}

// checkReleases adds one finding for each software release that causes jitter in client
// round-trip times.
func (s State) checkReleases(all *findings) {
	reported := map[string]bool{}
	for _, n := range s.Nodes.Nodes {
		if n.Status == nil || n.Status.ReleaseJitter == "" || reported[n.Status.Release] {
			continue
		}
		reported[n.Status.Release] = true
		all.add(wholeCluster, ReleaseRunbook, "%s", n.Status.ReleaseJitter)
	}
}

// VersionFindings returns a finding if the nodes run different hawser versions. It uses only s.Nodes.
func (s State) VersionFindings() []api.Finding {
	var all findings
	running := map[string][]string{}
	for _, n := range s.Nodes.Nodes {
		if n.Status != nil {
			running[n.Program] = append(running[n.Program], n.ID)
		}
	}
	if len(running) > 1 {
		var parts []string
		for _, program := range slices.Sorted(maps.Keys(running)) {
			parts = append(parts,
				fmt.Sprintf("%s on %s", cmp.Or(program, "an unknown version"), strings.Join(running[program], ", ")))
		}
		all.add(wholeCluster, "nodes-run-different-versions", "nodes run different versions: %s", strings.Join(parts, "; "))
	}
	return all
}

// checkVersions adds the VersionFindings. It also flags nodes whose version is too old to report
// their own problems.
func (s State) checkVersions(all *findings) {
	*all = append(*all, s.VersionFindings()...)
	var old []string
	for _, n := range s.Nodes.Nodes {
		switch {
		case n.Status == nil || n.Status.Reports:
		case n.ID == s.Nodes.Source.Node: // an older responding node also omits the problems that other nodes report
			all.add(n.ID, "nodes-run-different-versions",
				"the node runs an older version, so certificates, clocks and limits cannot be checked on any node")
			return
		default:
			old = append(old, n.ID)
		}
	}
	for _, id := range old {
		all.add(id, "nodes-run-different-versions",
			"the node runs an older version, so its certificates, clock and limits cannot be checked")
	}
}

func (s State) checkNode(n api.Node, all *findings) {
	add := func(runbook, format string, args ...any) { all.add(n.ID, runbook, format, args...) }
	switch n.State {
	case "active":
	case "down":
		if s.isReached(n.ID) {
			add("a-node-was-evicted", "the node is running, but has not rejoined the cluster since its eviction: %s",
				cmp.Or(n.Reason, "no reason given"))
		} else {
			add("a-node-was-evicted", "the node is down: %s", cmp.Or(n.Reason, "no reason given"))
		}
		return
	case "draining":
		reason := cmp.Or(n.Reason, "no reason given")
		if st := n.Status; st != nil && st.Sessions == 0 && st.Connections == 0 && st.MovesPending == 0 {
			add("a-drain-is-stuck",
				"the node has finished draining (%s); restart it, or run hawser node undrain %s", reason, n.ID)
		} else {
			add("a-drain-is-stuck", "the node is draining and does not accept new sessions: %s", reason)
		}
	case "left":
		if s.isReached(n.ID) {
			add("a-node-has-stopped",
				"the node is running, but is not in the cluster; its /readyz endpoint gives the reason")
			return
		}
		add("a-node-has-stopped", "the node has stopped and has not rejoined the cluster; "+
			"check its log and restart it, or run hawser node remove %s if it is no longer needed", n.ID)
	default:
		add("a-node-removal-is-incomplete", "the node is in the %q state and does not accept sessions", n.State)
	}
	s.checkRaftMember(n.ID, all)
	if n.HealthPermille < 1000 {
		add(unhealthyRunbook, "the node is unhealthy, so its weight is reduced to %d%%: %s",
			n.HealthPermille/10, cmp.Or(n.HealthReason, n.Reason, "the leader did not report a reason"))
	}
	status, observer := n.Status, s.Nodes.Source
	isSilent := status == nil || time.Duration(status.HeartbeatAgeMS)*time.Millisecond > heartbeatLate
	lacksLeaderView := s.Cluster.Leader == "" || observer.Consistency == "stale"
	switch {
	case status == nil && lacksLeaderView: // most nodes receive no heartbeats
	case status == nil && reportOf(s.Reachability, n.ID) != nil:
		// The node or the leader is new, and the node reports its own problems.
	case isSilent && s.isReached(n.ID):
		add("nats-loss", "the node is running, but its heartbeats do not reach %s through NATS", observer.Node)
	case isSilent:
		add("nats-loss",
			"%s is not receiving heartbeats from this node; the node, NATS or the network between them has failed",
			observer.Node)
		return
	case status.Suspect != "" && s.isReached(n.ID):
		add("nats-loss", "the node is running, but its heartbeats are late: %s", status.Suspect)
	case status.Suspect != "":
		add("a-node-is-not-responding", "the node is suspected of having failed: %s", status.Suspect)
	}
	if status != nil && !status.Ready && !status.Reports {
		add(notReadyRunbook, "the node is not ready")
	}
	for _, t := range s.troublesOf(n) {
		if t.Runbook != UnsureRunbook && !isProbation(t) {
			add(t.Runbook, "%s", t.What)
		}
	}
}

// checkRaftMember reports a voter that is unhealthy, and any member that does not catch up.
func (s State) checkRaftMember(id string, all *findings) {
	// Only a leader knows the health of the members, after its first check.
	isKnown := slices.ContainsFunc(s.Voters.Servers, func(v api.RaftServer) bool { return v.Healthy })
	for _, v := range s.Voters.Servers {
		switch {
		case v.ID != id:
		case v.Behind > 0:
			all.add(id, behindRunbook, "the node's Raft log stays %d entries behind the leader %s; "+
				"check the node's disk and the bandwidth between them", v.Behind, s.Cluster.Leader)
		case v.Voter && !v.Healthy && isKnown:
			all.add(id, "frequent-leader-elections", "this voter is lagging or not responding to the leader")
		}
	}
}

// troublesOf prefers a node's own report to its last heartbeat, which may be old.
func (s State) troublesOf(n api.Node) []api.Trouble {
	if r := reportOf(s.Reachability, n.ID); r != nil {
		return r.Troubles
	}
	if n.Status != nil {
		return n.Status.Troubles
	}
	return nil
}
