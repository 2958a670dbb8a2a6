package placement

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// withRoles ranks the members in a cluster whose core nodes have the given one-letter IDs.
func withRoles(voters int, core *clusterv1.Core, cores string, members []member) AutopilotConfig {
	s := &clusterv1.State{Core: core}
	for _, m := range members {
		n := &clusterv1.Node{
			Id:            m.ID,
			State:         clusterv1.NodeState_NODE_STATE_ACTIVE,
			VoterEligible: m.Eligible || m.Left,
			NatsRoute:     m.ID + ":6222",
			NatsClient:    !strings.Contains(cores, m.ID),
		}
		if m.Left {
			n.State = clusterv1.NodeState_NODE_STATE_LEFT
		}
		s.Nodes = append(s.Nodes, n)
	}
	cfg := DefaultAutopilotConfig()
	cfg.Voters = voters
	return cfg.followRoles(ring.NewView(s), members)
}

// settleVoters applies all changes and returns the voters. No change may leave fewer healthy voters than
// the first and the last state have.
func settleVoters(t *testing.T, cfg AutopilotConfig, members []member) (voters string) {
	t.Helper()
	var healthy []int
	for range 60 {
		p := planner{c: cfg, members: members}
		healthy = append(healthy, p.count(isVoter, isHealthy))
		if d := cfg.nextChange(members); d.Change != "" {
			members = carry(members, d)
			continue
		}
		if slices.Min(healthy) < min(healthy[0], healthy[len(healthy)-1]) {
			t.Errorf("the numbers of healthy voters were %v", healthy)
		}
		for _, m := range p.filter(isVoter) {
			voters += m.ID
		}
		return voters
	}
	t.Fatalf("autopilot never settles: %+v", members)
	return ""
}

func TestVotersFollowCoreRole(t *testing.T) {
	for _, c := range []struct {
		name   string
		voters int
		core   *clusterv1.Core
		cores  string
		marks  string // of node c
		want   string
	}{
		{"the role has moved", 3, &clusterv1.Core{Size: 3}, "cde", "", "cde"},
		{"five core nodes", 3, &clusterv1.Core{Size: 5}, "abcde", "", "abcde"},
		{"a core node is down", 3, &clusterv1.Core{Size: 3}, "abc", "x", "abc"},
		{"a core node was shut down", 3, &clusterv1.Core{Size: 3}, "abc", "x left", "abc"},
		{"a lost core node was replaced", 3, &clusterv1.Core{Size: 3}, "abe", "x", "abe"},
		{"a core node may not vote", 3, &clusterv1.Core{Size: 3}, "abc", "not", "abd"},
		{"five voters are configured", 5, &clusterv1.Core{Size: 3}, "abc", "", "abcde"},
		{"one voter is configured", 1, &clusterv1.Core{Size: 3}, "cde", "", "c"},
		{"an operator has swapped two nodes", 3,
			&clusterv1.Core{Size: 3, Voters: []string{"e"}, NonVoters: []string{"b"}}, "abc", "", "ace"},
	} {
		t.Run(c.name, func(t *testing.T) {
			members := []member{
				seen("a", "L"), seen("b", "V"), seen("c", "V", strings.Fields(c.marks)...),
				seen("d", "S"), seen("e", "S"),
			}
			if got := settleVoters(t, withRoles(c.voters, c.core, c.cores, members), members); got != c.want {
				t.Errorf("got the voters %s, want %s", got, c.want)
			}
		})
	}
}

// Whatever the voters and the zones are, the core nodes end up as the voters.
func TestVotersConverge(t *testing.T) {
	const ids = "abcdefg"
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 1))
		size, isCore := 3+2*random.IntN(2), random.Perm(len(ids))
		var cores string
		var members []member
		for i, role := range []string{"L", "V", "V", "S", "S", "O", []string{"V", "S"}[random.IntN(2)]} {
			members = append(members, seen(ids[i:i+1], role, []string{"z1", "z2", "z3"}[random.IntN(3)]))
			if isCore[i] < size {
				cores += ids[i : i+1]
			}
		}
		got := settleVoters(t, withRoles(3, &clusterv1.Core{Size: uint32(size)}, cores, members), members)
		if got != cores {
			t.Fatalf("seed %d: got the voters %s, want %s", seed, got, cores)
		}
	}
}
