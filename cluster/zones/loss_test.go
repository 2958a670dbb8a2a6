package zones

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// viewOf returns a view with the active nodes n1, n2 and so on. Each character of zones
// gives the zone of one node, and "-" means no zone.
func viewOf(zones string) *ring.View {
	state := &clusterv1.State{}
	for i, zone := range strings.Split(zones, "") {
		state.Nodes = append(state.Nodes, &clusterv1.Node{Id: fmt.Sprint("n", i+1), Zone: strings.Trim(zone, "-"), Incarnation: 1, State: clusterv1.NodeState_NODE_STATE_ACTIVE})
	}
	return ring.NewView(state)
}

// nodesOf converts digits to node IDs. For example, "13" becomes n1 and n3.
func nodesOf(digits string) (ids []string) {
	for _, d := range digits {
		ids = append(ids, "n"+string(d))
	}
	return ids
}

// natsOf returns a NATS status with one embedded server per node. The streams are named S1,
// S2 and so on, and the first replica of each is its leader.
func natsOf(view *ring.View, down []string, streams ...[]string) *api.NATS {
	nats := &api.NATS{Leader: "n1"}
	for _, id := range ring.NodeIDs(view) {
		nats.Servers = append(nats.Servers, api.NATSServer{Node: id, Up: !slices.Contains(down, id), Member: true})
	}
	for i, replicas := range streams {
		s := api.NATSStream{Name: fmt.Sprint("S", i+1), Replicas: len(replicas), Leader: replicas[0]}
		for _, id := range replicas {
			up := !slices.Contains(down, id)
			s.Copies = append(s.Copies, api.StreamCopy{Server: id, Up: up, Whole: up})
		}
		nats.Streams = append(nats.Streams, s)
	}
	return nats
}

func TestAssess(t *testing.T) {
	const external = "unknown the zones of the NATS servers are unknown"
	for name, c := range map[string]struct {
		zones, voters, replicas, down string
		external                      bool
		want                          []string // the zones whose loss the cluster might not survive
	}{
		"spread":           {zones: "aabbc", voters: "135", replicas: "245"},
		"no zones":         {zones: "---", voters: "123", replicas: "123"},
		"crowded stream":   {zones: "aabbc", voters: "135", replicas: "123", want: []string{"a not_survived stream S1 would keep 1 of 3 replicas"}},
		"crowded voters":   {zones: "aabbc", voters: "345", replicas: "135", want: []string{"b not_survived Raft would keep 1 of 3 voters"}},
		"crowded servers":  {zones: "aabc", voters: "134", replicas: "134", want: []string{"a not_survived JetStream would keep 2 of 4 servers"}},
		"single replica":   {zones: "abc", voters: "123", replicas: "2", want: []string{"b not_survived stream S1 would keep 0 of 1 replicas"}},
		"a server is down": {zones: "aabbc", voters: "135", replicas: "135", down: "2", want: []string{"b not_survived JetStream would keep 2 of 5 servers"}},
		"a node has no zone": {zones: "ab-", voters: "123", replicas: "123",
			want: []string{"a unknown cluster.zone is not set on n3", "b unknown cluster.zone is not set on n3"}},
		"no majority needs the node without a zone": {zones: "abcd-", voters: "123", replicas: "234"},
		"external": {zones: "aab", voters: "123", replicas: "123", external: true,
			want: []string{"a not_survived Raft would keep 1 of 3 voters", "b " + external}},
		"external single replica": {zones: "ab", voters: "1", replicas: "1", external: true,
			want: []string{"a not_survived Raft would keep 0 of 1 voters", "b " + external + "; stream S1 becomes unavailable if it loses any replica"}},
	} {
		t.Run(name, func(t *testing.T) {
			view := viewOf(c.zones)
			var members []placement.MemberHealth
			for _, id := range ring.NodeIDs(view) {
				members = append(members, placement.MemberHealth{ID: id, Voter: slices.Contains(nodesOf(c.voters), id), Healthy: !slices.Contains(nodesOf(c.down), id)})
			}
			nats := natsOf(view, nodesOf(c.down), nodesOf(c.replicas))
			if c.external {
				nats.Servers = nil
			}
			var got []string
			for _, z := range Assess(view, members, nats) {
				if z.Loss != api.ZoneLossSurvived {
					got = append(got, z.Name+" "+z.Loss+" "+strings.Join(z.Reasons, "; "))
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
