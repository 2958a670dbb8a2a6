package ring

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// loads returns a Load that reports fixed session counts and limits.
func loads(sessions map[string]int, most map[string]int) Load {
	return func(node string) (int, int) { return sessions[node], most[node] }
}

// sessionOf returns a session of tenant acme that the given node owns.
func sessionOf(t testing.TB, v *View, node string) string {
	t.Helper()
	for i := range 100_000 {
		session := fmt.Sprint("s", i)
		if owner, _ := v.Ring.Owner(Key("acme", session)); owner == node {
			return session
		}
	}
	t.Fatalf("no session of 100000 is owned by %s", node)
	return ""
}

func TestPlace(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	session := sessionOf(t, w.view(), "n1")
	order := w.view().Ring.Owners(Key("acme", session), 3)
	second, third := order[1], order[2]
	for _, c := range []struct {
		what   string
		load   Load
		node   string
		reason Reason
		asked  int
	}{
		{"no loads", nil, "n1", ReasonOwner, 1},
		{"unknown loads", loads(nil, nil), "n1", ReasonOwner, 1},
		{"few sessions", loads(map[string]int{"n1": 63}, nil), "n1", ReasonOwner, 1},
		{"above the bound", loads(map[string]int{"n1": 64}, nil), second, ReasonBoundedLoad, 2},
		{"at the bound", loads(map[string]int{"n1": 124, second: 100, third: 75}, nil), "n1", ReasonOwner, 1}, // ⌈300 × 1.25 / 3⌉ = 125
		{"over the bound", loads(map[string]int{"n1": 125, second: 100, third: 74}, nil), second, ReasonBoundedLoad, 2},
		{"hard limit", loads(map[string]int{"n1": 5}, map[string]int{"n1": 5}), second, ReasonBoundedLoad, 2},
		{"below the hard limit", loads(map[string]int{"n1": 4}, map[string]int{"n1": 5}), "n1", ReasonOwner, 1},
		{"two hard limits", loads(map[string]int{"n1": 5, second: 6}, map[string]int{"n1": 5, second: 5}), third, ReasonBoundedLoad, 3},
		{"all at the limit", loads(map[string]int{"n1": 5, "n2": 5, "n3": 5}, map[string]int{"n1": 5, "n2": 5, "n3": 5}), "n1", ReasonAllFull, 3},
		// A node over its load bound is preferred to a node at its hard limit.
		{"bound before limit", loads(map[string]int{"n1": 500, second: 5, third: 5}, map[string]int{second: 5, third: 5}), "n1", ReasonOwner, 3},
		{"second's bound before limit", loads(map[string]int{"n1": 5, second: 500, third: 5}, map[string]int{"n1": 5, third: 5}), second, ReasonBoundedLoad, 3},
	} {
		p := w.view().Place("acme", session, c.load)
		if p.Node != c.node || p.Reason != c.reason || len(p.Candidates) != c.asked || p.Owner != "n1" || p.Version != 3 {
			t.Errorf("%s: got %+v, want %s by %s after asking %d", c.what, p, c.node, c.reason, c.asked)
		}
	}
}

func TestPlaceByRecordedLimit(t *testing.T) {
	w := newWorld(t, "n2")
	n := node("n1")
	n.MaxSessions = 10
	w.do(&clusterv1.RegisterNode{Node: n})
	v := w.view()
	session := sessionOf(t, v, "n1")
	for said, want := range map[int]string{0: "n2", 5: "n2", 20: "n2"} {
		if got := v.Place("acme", session, loads(map[string]int{"n1": 10}, map[string]int{"n1": said})).Node; got != want {
			t.Errorf("10 sessions, record says 10, node says %d: got %s, want %s", said, got, want)
		}
	}
	if got := v.Place("acme", session, loads(map[string]int{"n1": 9}, nil)).Node; got != "n1" {
		t.Errorf("got %s, want n1: it has one place left", got)
	}
}

func TestPlacePin(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	session := sessionOf(t, w.view(), "n1")
	w.do(&clusterv1.SetPin{Pin: &clusterv1.Pin{Key: KeyText("acme", session), Node: "n2"}})
	full := loads(map[string]int{"n2": 900}, map[string]int{"n2": 1})
	expect := func(node string, reason Reason) {
		t.Helper()
		if p := w.view().Place("acme", session, full); p.Node != node || p.Reason != reason || p.Owner != "n1" {
			t.Errorf("got %+v, want %s by %s", p, node, reason)
		}
	}
	expect("n2", ReasonPin)
	w.do(&clusterv1.SetWeight{Id: "n2", Weight: 0})
	expect("n2", ReasonPin)
	w.put("n2", draining)
	expect("n1", ReasonOwner)
	w.do(&clusterv1.CancelDrain{Id: "n2"})
	expect("n2", ReasonPin)
	w.put("n2", down)
	expect("n1", ReasonOwner)
}

func TestPlaceOnEmptyRing(t *testing.T) {
	for _, v := range []*View{NewView(nil), newWorld(t).view()} {
		p := v.Place("acme", "s1", loads(nil, nil))
		if p.Node != "" || p.Reason != ReasonEmpty || p.Owner != "" {
			t.Errorf("got %+v, want nobody", p)
		}
		if e := v.Explain("acme", "s1", nil, ""); e.Reason != ReasonEmpty || e.Why == "" {
			t.Errorf("got %+v, want why nobody", e)
		}
	}
}

// TestPlaceNeverExceedsBounds fills clusters one session at a time. It verifies that no
// node exceeds its share by more than 25%, unless hard limits leave no alternative.
func TestPlaceNeverExceedsBounds(t *testing.T) {
	random := seeded(t)
	for range 5 {
		v := randomWorld(t, random, 2+random.IntN(10)).view()
		sessions, most := map[string]int{}, map[string]int{}
		for _, n := range v.Ring.Nodes() {
			if random.IntN(3) == 0 {
				most[n] = 50 + random.IntN(600)
			}
		}
		diverted := 0
		for i := range 3000 {
			p := v.Place("acme", fmt.Sprint(random.Uint64()), loads(sessions, most))
			limit := boundOf(v, p.Node, i)
			soft := sessions[p.Node] < limit || !slices.ContainsFunc(v.Ring.Nodes(), func(n string) bool {
				return sessions[n] < boundOf(v, n, i) && (most[n] == 0 || sessions[n] < most[n])
			})
			hard := most[p.Node] == 0 || sessions[p.Node] < most[p.Node] || p.Reason == ReasonAllFull
			if !soft || !hard {
				t.Fatalf("session %d: got %+v, which has %d sessions, bound %d, limit %d", i, p, sessions[p.Node], limit, most[p.Node])
			}
			if p.Reason == ReasonAllFull {
				break
			}
			if p.Reason == ReasonBoundedLoad {
				diverted++
			}
			sessions[p.Node]++
		}
		t.Logf("%d nodes: %d diverted", len(v.Ring.Nodes()), diverted)
	}
}

// boundOf computes a node's load bound independently of the code under test.
func boundOf(v *View, node string, sessions int) int {
	weight := func(n string) float64 { return float64(v.Node(n).GetWeight()) * float64(v.Node(n).GetHealthPermille()) }
	sum := 0.0
	for _, n := range v.Ring.Nodes() {
		sum += weight(n)
	}
	limit := 1.25 * float64(sessions+1) * weight(node) / sum
	return max(BoundedLoadFloor, int(math.Ceil(limit-1e-9)))
}

func TestExplain(t *testing.T) {
	w := newWorld(t, "n1", "n2", "n3")
	session := sessionOf(t, w.view(), "n1")
	order := w.view().Ring.Owners(Key("acme", session), 3)
	second := order[1]
	busy := loads(map[string]int{"n1": 400, second: 10}, nil)
	for _, c := range []struct {
		what   string
		load   Load
		home   string
		node   string
		reason Reason
		why    string
	}{
		{"nowhere", nil, "", "n1", ReasonOwner, "first point"},
		{"at home", nil, "n1", "n1", ReasonOwner, "first point"},
		{"elsewhere", nil, second, "n1", ReasonSticky, "A live session moves only during a drain or rebalance, or when its client reconnects"},
		{"owner full", busy, second, second, ReasonBoundedLoad, "The owner n1 is full"},
		{"home is gone", nil, "n9", "n1", ReasonLost, "n9 is no longer available"},
	} {
		e := w.view().Explain("acme", session, c.load, c.home)
		if e.Node != c.node || e.Reason != c.reason || !strings.Contains(e.Why, c.why) || e.Home != c.home || e.Owner != "n1" {
			t.Errorf("%s: got %+v, want %s by %s: %s", c.what, e, c.node, c.reason, c.why)
		}
		for _, candidate := range e.Candidates {
			if candidate.Verdict == "" || candidate.Chosen != (candidate.Node == c.node) {
				t.Errorf("%s: got candidate %+v", c.what, candidate)
			}
		}
	}
	e := w.view().Explain("acme", session, busy, "")
	if first := e.Candidates[0]; first.Node != "n1" || first.Sessions != 400 || first.Bound != 172 || first.Points != 160 || !strings.Contains(first.Verdict, "bound of 172") {
		t.Errorf("got %+v, want n1 over its bound", first) // ⌈411 × 1.25 / 3⌉
	}

	w.do(&clusterv1.SetPin{Pin: &clusterv1.Pin{Key: KeyText("acme", session), Node: second}})
	if e := w.view().Explain("acme", session, nil, ""); e.Reason != ReasonPin || e.Pin != second || !strings.Contains(e.Candidates[1].Verdict, "pinned") {
		t.Errorf("got %+v, want it pinned to %s", e, second)
	}
	w.put("n1", draining)
	e = w.view().Explain("acme", session, nil, "n1")
	if e.Reason != ReasonDraining || !strings.Contains(e.Why, "will move it to "+second) {
		t.Errorf("got %+v, want it draining to %s", e, second)
	}
	if last := e.Candidates[len(e.Candidates)-1]; last.Node != "n1" || last.State != "draining" || !strings.Contains(last.Verdict, "Not in the ring") {
		t.Errorf("got %+v, want the home among the candidates", last)
	}
}

// TestExplainInJSON verifies that hashes are encoded as strings, because JSON parsers round
// numbers above 2^53.
func TestExplainInJSON(t *testing.T) {
	v := newWorld(t, "n1", "n2").view()
	text, err := json.Marshal(v.Explain("acme", "s1", nil, ""))
	if err != nil {
		t.Fatal(err)
	}
	var back map[string]any
	if err := json.Unmarshal(text, &back); err != nil {
		t.Fatal(err)
	}
	if got, want := back["hash"], hex(Key("acme", "s1")); got != want {
		t.Errorf("got hash %v, want %s", got, want)
	}
	if got, want := back["ring_hash"], hex(v.State.GetRingHash()); got != want {
		t.Errorf("got ring_hash %v, want %s", got, want)
	}
}
