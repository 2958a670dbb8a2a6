package zones

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
)

// Assess predicts the effect of losing each zone, taking into account the nodes that are
// already down. The members parameter is the leader's view of the Raft group. The nats
// parameter may be nil. The result is sorted by zone, and it is empty if none of the nodes
// has a zone.
func Assess(view *ring.View, members []placement.MemberHealth, nats *api.NATS) []api.Zone {
	zoneOf, nodesIn := zonesByNode(view), map[string][]string{}
	for node, zone := range zoneOf {
		if zone != "" {
			nodesIn[zone] = append(nodesIn[zone], node)
		}
	}
	groups, unknowns := quorumGroups(members, nats)
	var all []api.Zone
	for _, name := range slices.Sorted(maps.Keys(nodesIn)) {
		zone := api.Zone{Name: name, Nodes: slices.Sorted(slices.Values(nodesIn[name])), Loss: api.ZoneLossSurvived}
		failures, unzoned := loseZone(name, groups, zoneOf)
		switch {
		case len(failures) > 0:
			zone.Loss, zone.Reasons = api.ZoneLossNotSurvived, failures
		case len(unzoned) > 0:
			zone.Loss, zone.Reasons = api.ZoneLossUnknown, append([]string{"cluster.zone is not set on " + strings.Join(unzoned, ", ")}, unknowns...)
		case len(unknowns) > 0:
			zone.Loss, zone.Reasons = api.ZoneLossUnknown, unknowns
		}
		all = append(all, zone)
	}
	return all
}

func zonesByNode(view *ring.View) map[string]string {
	zoneOf := map[string]string{}
	for _, n := range view.State.GetNodes() {
		zoneOf[n.GetId()] = n.GetZone()
	}
	return zoneOf
}

// quorumGroup is a set of nodes, such as the Raft voters, that remains available as long as
// a majority of them are healthy.
type quorumGroup struct {
	name, unit string
	size       int
	healthy    []string
}

// quorumGroups returns the quorum groups whose members are cluster nodes. It also returns
// descriptions of the parts of the cluster that cannot be assessed.
func quorumGroups(members []placement.MemberHealth, nats *api.NATS) (groups []quorumGroup, unknowns []string) {
	if len(members) > 0 {
		groups = append(groups, raftGroup(members))
	} else {
		unknowns = append(unknowns, "the new leader has not checked the voters yet")
	}
	if nats == nil || len(nats.Servers) == 0 {
		return groups, append(unknowns, externalUnknowns(nats)...)
	}
	meta := quorumGroup{name: "JetStream", unit: "servers", size: len(nats.Servers)}
	for _, s := range nats.Servers {
		if s.Up {
			meta.healthy = append(meta.healthy, s.Node)
		}
	}
	groups = append(groups, meta)
	for _, s := range nats.Streams {
		if len(s.Copies) == 0 {
			unknowns = append(unknowns, "the replicas of stream "+s.Name+" are unknown")
			continue
		}
		groups = append(groups, streamGroup(s))
	}
	return groups, unknowns
}

func raftGroup(members []placement.MemberHealth) quorumGroup {
	g := quorumGroup{name: "Raft", unit: "voters"}
	for _, m := range members {
		if m.Voter {
			g.size++
		}
		if m.Voter && m.Healthy {
			g.healthy = append(g.healthy, m.ID)
		}
	}
	return g
}

func streamGroup(s api.NATSStream) quorumGroup {
	g := quorumGroup{name: "stream " + s.Name, unit: "replicas", size: max(s.Replicas, len(s.Copies))}
	for _, c := range s.Copies {
		if c.Whole {
			g.healthy = append(g.healthy, c.Server)
		}
	}
	return g
}

// externalUnknowns describes what cannot be assessed in an external NATS cluster. A NATS
// client can read a stream's replica count, but not the location of a server.
func externalUnknowns(nats *api.NATS) []string {
	unknowns := []string{"the zones of the NATS servers are unknown"}
	if nats == nil {
		return unknowns
	}
	for _, s := range nats.Streams {
		if g := streamGroup(s); len(s.Copies) > 0 && len(g.healthy) <= g.quorum() {
			unknowns = append(unknowns, "stream "+s.Name+" becomes unavailable if it loses any replica")
		}
	}
	return unknowns
}

func (g quorumGroup) quorum() int { return g.size/2 + 1 }

// loseZone describes the groups that would lose their quorum if the given zone failed. It
// also returns any nodes that are needed for a quorum but have no configured zone, because
// those nodes might be in the failed zone.
func loseZone(zone string, groups []quorumGroup, zoneOf map[string]string) (failures, unzoned []string) {
	for _, g := range groups {
		left := slices.DeleteFunc(slices.Clone(g.healthy), func(node string) bool { return zoneOf[node] == zone })
		uncertain := slices.DeleteFunc(slices.Clone(left), func(node string) bool { return zoneOf[node] != "" })
		switch {
		case len(left) < g.quorum():
			failures = append(failures, fmt.Sprintf("%s would keep %d of %d %s", g.name, len(left), g.size, g.unit))
		case len(left)-len(uncertain) < g.quorum():
			unzoned = append(unzoned, uncertain...)
		}
	}
	slices.Sort(unzoned)
	return failures, slices.Compact(unzoned)
}
