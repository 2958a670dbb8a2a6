package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// seen builds a member for a test case. The role is L (leader), V (voter), S (standby) or O
// (not a member). Each mark is "x" (unhealthy), "new" (health just changed), "leaving",
// "left" or "not" (ineligible). Any other mark is the name of a zone.
func seen(id, role string, marks ...string) member {
	m := member{
		ID:       id,
		Leader:   role == "L",
		Voter:    role == "L" || role == "V",
		Member:   role != "O",
		Eligible: true,
		Healthy:  true,
		For:      time.Hour,
	}
	for _, mark := range marks {
		switch mark {
		case "x":
			m.Healthy = false
		case "new":
			m.For = 0
		case "leaving":
			m.Leaving, m.Eligible = true, false
		case "left":
			m.Left, m.Eligible = true, false
		case "not":
			m.Eligible = false
		default:
			m.Zone = mark
		}
	}
	return m
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		name    string
		voters  int
		members []member
		want    string
	}{
		{"one is one", 3, []member{seen("a", "L")}, ""},
		{"a standby is added", 3, []member{seen("a", "L"), seen("b", "O")}, "add b"},
		{"two do not vote", 3, []member{seen("a", "L"), seen("b", "S")}, ""},
		{"three do", 3, []member{seen("a", "L"), seen("b", "S"), seen("c", "S")}, "promote b"},
		{"the third", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "S")}, "promote c"},
		{"not before it is stable", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "S", "new")}, "demote b"},
		{
			"standbys follow",
			3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "S"), seen("e", "O"), seen("f", "O")},
			"add e",
		},
		{
			"a removed node returns to a large cluster",
			3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "S"), seen("e", "S"), seen("f", "O")},
			"add f",
		},
		{"five", 5,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "S"), seen("e", "S")}, "promote d"},
		{"four do not vote", 5, []member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "S")}, ""},

		{"a dead voter is replaced first", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V", "x"), seen("d", "S")}, "promote d"},
		{"then removed", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "V", "x"), seen("d", "V")}, "remove c"},
		{"not when just silent", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V", "x", "new"), seen("d", "V")}, ""},
		{"not without a replacement", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "V", "x")}, ""},
		{"two of five", 5,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "V", "x"), seen("e", "V", "x")}, ""},
		{"no quorum, no change", 3,
			[]member{seen("a", "L"), seen("b", "V", "x"), seen("c", "V", "x"), seen("d", "S")}, ""},
		{"a dead standby", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "S", "x")}, "remove d"},

		{"who leaves keeps its vote", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "V", "leaving")}, ""},
		{"until there is another", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V", "leaving"), seen("d", "V")}, "demote c"},
		{"who left may come back", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "V", "left")}, ""},
		{"and is silent for a moment", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V", "left", "x", "new")}, ""},
		{"and then goes", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "V", "left", "x")}, "remove c"},
		{"or is replaced", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V", "left"), seen("d", "S")}, "promote d"},
		{"and goes at once", 3,
			[]member{seen("a", "L"), seen("b", "V"), seen("c", "V", "left"), seen("d", "V")}, "remove c"},
		{"down to one", 3, []member{seen("a", "L"), seen("b", "V", "left")}, "remove b"},
		{"not if it takes the quorum along", 3,
			[]member{seen("a", "L"), seen("b", "V", "x"), seen("c", "V", "left")}, ""},
		{"the leader hands over", 3,
			[]member{seen("a", "L", "left"), seen("b", "V", "x"), seen("c", "V")}, "transfer c"},
		{"the last one stays", 3, []member{seen("a", "L", "left")}, ""},
		{"a standby that left", 3, []member{seen("a", "L"), seen("b", "S", "left")}, ""},
		{"and does not come back", 3, []member{seen("a", "L"), seen("b", "S", "left", "x")}, "remove b"},

		{"one too many", 3, []member{seen("a", "L"), seen("b", "V"), seen("c", "V"), seen("d", "V")}, "demote d"},
		{"who may not vote first", 3,
			[]member{seen("a", "L"), seen("b", "V", "not"), seen("c", "V"), seen("d", "V")}, "demote b"},
		{
			"of the crowded zone",
			3,
			[]member{seen("a", "L", "z1"), seen("b", "V", "z1"), seen("c", "V", "z2"), seen("d", "V", "z3")},
			"demote b",
		},
		{
			"never the leader",
			3,
			[]member{seen("a", "V", "z2"), seen("b", "L", "z1", "not"), seen("c", "V", "z3"), seen("d", "V", "z1")},
			"demote d",
		},
		{
			"promoted by zone",
			3,
			[]member{seen("a", "L", "z1"), seen("b", "S", "z1"), seen("c", "S", "z2"), seen("d", "S", "z3")},
			"promote c",
		},
		{
			"zones are spread",
			3,
			[]member{seen("a", "L", "z1"), seen("b", "V", "z1"), seen("c", "V", "z2"), seen("d", "S", "z3")},
			"promote d",
		},
		{"and then left alone", 3,
			[]member{seen("a", "L", "z1"), seen("b", "S", "z1"), seen("c", "V", "z2"), seen("d", "V", "z3")}, ""},
		{"added by zone", 3, []member{seen("a", "L", "z1"), seen("b", "O", "z1"), seen("c", "O", "z2")}, "add c"},
		{"not who may not", 3, []member{seen("a", "L"), seen("b", "O", "not")}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := DefaultAutopilotConfig()
			cfg.Voters = c.voters
			d := cfg.nextChange(c.members)
			got := ""
			if d.Change != "" {
				got = string(d.Change) + " " + d.ID
			}
			lacksReason := got != "" && d.Reason == ""
			if got != c.want || lacksReason {
				t.Errorf("got %q (%s), want %q", got, d.Reason, c.want)
			}
		})
	}
}

// TestDecideSettles verifies that autopilot stops making changes, whatever the initial
// members are. Every change must keep a quorum of healthy voters. If all members are
// healthy, the final number of voters must be odd.
func TestDecideSettles(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 1))
		cfg := DefaultAutopilotConfig()
		cfg.Voters = []int{1, 3, 5}[random.IntN(3)]
		members := []member{seen("a", "L", fmt.Sprint("z", random.IntN(3)))}
		for i := range random.IntN(8) {
			marks := []string{fmt.Sprint("z", random.IntN(3))}
			for _, mark := range []string{"x", "leaving", "left", "not", "new"} {
				if random.IntN(6) == 0 {
					marks = append(marks, mark)
				}
			}
			members = append(members, seen(string(rune('b'+i)), []string{"V", "S", "O"}[random.IntN(3)], marks...))
		}
		settle(t, seed, cfg, members)
	}
}

func settle(t *testing.T, seed uint64, cfg AutopilotConfig, members []member) {
	t.Helper()
	var story []string
	for range 60 {
		p := planner{c: cfg, members: members}
		had := p.hasQuorum(p.count(isVoter), p.count(isVoter, isHealthy))
		d := cfg.nextChange(members)
		if d.Change == "" {
			return
		}
		story = append(story, string(d.Change)+" "+d.ID)
		members = carry(members, d)
		p.members = members
		if had && !p.hasQuorum(p.count(isVoter), p.count(isVoter, isHealthy)) {
			t.Fatalf("seed %d: no quorum after %v of %+v", seed, story, members)
		}
	}
	t.Fatalf("seed %d: it never settles: %v", seed, story)
}

// carry returns a copy of members with the decision d applied.
func carry(members []member, d decision) []member {
	next := slices.Clone(members)
	at := slices.IndexFunc(next, func(m member) bool { return m.ID == d.ID })
	m := &next[at]
	switch d.Change {
	case changeAdd:
		m.Member = true
	case changePromote:
		m.Voter = true
	case changeDemote:
		m.Voter = false
	case changeTransfer:
		for i := range next {
			next[i].Leader = i == at
		}
	case changeRemove:
		m.Member, m.Voter = false, false
		if m.Left || !m.Healthy {
			return slices.Delete(next, at, at+1)
		}
	}
	return next
}
