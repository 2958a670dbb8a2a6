package ring

import (
	"fmt"
	"math"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

func TestPlanRebalance(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	plan := func(sessions map[string]int) string {
		text := ""
		for _, p := range PlanRebalance(w.view(), sessions) {
			text += fmt.Sprintf("%s>%s:%d ", p.GetFrom(), p.GetTo(), p.GetSessions())
		}
		return text
	}
	for _, c := range []struct {
		what     string
		sessions map[string]int
		want     string
	}{
		{"nobody", nil, ""},
		{"even", map[string]int{"n1": 1000, "n2": 1000, "n3": 1000}, ""},
		{"within tolerance", map[string]int{"n1": 1049, "n2": 1001, "n3": 950}, ""},
		{"scale out", map[string]int{"n1": 1500, "n2": 1500}, "n1>n3:500 n2>n3:497 "}, // 950 moves are needed, and 5% more are allowed
		{"one session", map[string]int{"n1": 1}, ""},
		{"three on one", map[string]int{"n1": 3}, "n1>n2:1 n1>n3:1 "},
	} {
		if got := plan(c.sessions); got != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
	w.do(&clusterv1.SetWeight{Id: "n3", Weight: 0})
	if got, want := plan(map[string]int{"n1": 100, "n2": 100, "n3": 100}), "n3>n1:50 n3>n2:50 "; got != want {
		t.Errorf("weight 0: got %q, want %q", got, want)
	}
	w.put("n2", draining)
	if got := plan(map[string]int{"n1": 100, "n2": 900, "n3": 0}); got != "" {
		t.Errorf("draining: got %q, want none: it moves its own", got)
	}
}

// TestPlanRebalanceProperty verifies that every node ends up within 5% of its share, or
// within one session if that is more. The plan may make at most 5% more moves than
// necessary.
func TestPlanRebalanceProperty(t *testing.T) {
	random := seeded(t)
	for range 100 {
		w := randomWorld(t, random, 1+random.IntN(12))
		sessions, total := map[string]int{}, 0
		for _, n := range w.state.GetNodes() {
			if random.IntN(5) > 0 {
				sessions[n.GetId()] = random.IntN(1 + random.IntN(5000))
			}
			total += sessions[n.GetId()]
		}
		v := w.view()
		plan := PlanRebalance(v, sessions)
		after, moved := applyPlan(sessions, plan)
		needGive, needTake := 0.0, 0.0
		for _, n := range w.state.GetNodes() {
			id := n.GetId()
			share := float64(total) * float64(effectiveWeight(n)) / float64(v.total)
			slack := max(share*0.05, 1)
			if off := math.Abs(float64(after[id]) - share); off > slack {
				t.Fatalf("%s ends with %d of a share of %.1f; sessions %v, plan %v", id, after[id], share, sessions, plan)
			}
			needGive += max(0, float64(sessions[id])-share-slack)
			needTake += max(0, share-slack-float64(sessions[id]))
		}
		// Allow one extra move per node, because the target ranges are rounded to whole
		// sessions.
		if most := max(needGive, needTake)*1.05 + float64(len(w.state.GetNodes())); float64(moved) > most {
			t.Fatalf("plan moves %d, want at most %.1f; sessions %v, plan %v", moved, most, sessions, plan)
		}
		if len(plan) >= len(w.state.GetNodes()) {
			t.Fatalf("%d transfers between %d nodes", len(plan), len(w.state.GetNodes()))
		}
		if len(plan) > 0 {
			w.do(&clusterv1.StartRebalance{Rebalance: &clusterv1.Rebalance{Id: "r1", Rate: 1, Transfers: plan}})
		}
	}
}

func applyPlan(sessions map[string]int, plan []*clusterv1.Transfer) (after map[string]int, moved int) {
	after = map[string]int{}
	for id, n := range sessions {
		after[id] = n
	}
	for _, p := range plan {
		after[p.GetFrom()] -= int(p.GetSessions())
		after[p.GetTo()] += int(p.GetSessions())
		moved += int(p.GetSessions())
	}
	return after, moved
}
