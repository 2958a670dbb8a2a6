package place

import (
	"errors"
	"fmt"
	"testing"

	"hawser/actors/ports"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// clusterOf returns a view in which the given nodes are active with weight 100. The given
// commands are then applied to the view.
func clusterOf(t *testing.T, nodes []string, commands ...*clusterv1.Command) *ring.View {
	t.Helper()
	log := []*clusterv1.Command{{Body: &clusterv1.Command_Bootstrap{Bootstrap: &clusterv1.Bootstrap{ClusterId: "c1"}}}}
	for _, id := range nodes {
		log = append(log, &clusterv1.Command{Body: &clusterv1.Command_RegisterNode{RegisterNode: &clusterv1.RegisterNode{Node: &clusterv1.Node{
			Id: id, Incarnation: 1, Weight: 100, PublicUrl: "ws://" + id, PeerAddr: id + ":1", AdminUrl: "http://" + id, CommandSet: 1, VoterEligible: true}}}})
	}
	var state *clusterv1.State
	for i, c := range append(log, commands...) {
		c.CommandSet, c.TimeMs = 1, 1
		var result *clusterv1.Result
		if state, result = ring.Apply(state, uint64(i+1), 1, c); result.GetCode() != clusterv1.Code_CODE_OK {
			t.Fatalf("%v: %v %s", c, result.GetCode(), result.GetMessage())
		}
	}
	return ring.NewView(state)
}

func drainOf(id string) *clusterv1.Command {
	return &clusterv1.Command{Body: &clusterv1.Command_StartDrain{StartDrain: &clusterv1.StartDrain{Id: id, Drain: &clusterv1.Drain{Id: "d1"}}}}
}

// testPlacer returns a Placer for node n1. Its resume tokens are plain text that names a
// session and the session's previous node.
func testPlacer(v *ring.View, sessions map[string]int) *Placer {
	l := NewLoads("n1", func() int { return sessions["n1"] })
	var told []*clusterv1.NodeLoad
	for node, n := range sessions {
		told = append(told, &clusterv1.NodeLoad{Node: node, Sessions: uint32(n)})
	}
	l.Update(&clusterv1.Loads{Term: 1, Nodes: told})
	open := func(token string) (ports.ResumeState, error) {
		var s ports.ResumeState
		if n, _ := fmt.Sscanf(token, "%s %s", &s.Session, &s.Node); n != 2 {
			return s, errors.New("forged")
		}
		s.Tenant = "t"
		return s, nil
	}
	return &Placer{
		Self:      "n1",
		View:      func() *ring.View { return v },
		Loads:     l,
		Open:      open,
		IsRemoved: func() bool { return false },
	}
}

// TestPlaceOfLiveSessions verifies that the decisions of package home are converted to
// placements that carry the chosen node's addresses.
func TestPlaceOfLiveSessions(t *testing.T) {
	three := []string{"n1", "n2", "n3"}
	for name, c := range map[string]struct {
		view  *ring.View
		token string
		want  string
	}{
		"follows its client": {clusterOf(t, three), "s n2", "n1"},
		"stays here":         {clusterOf(t, three), "s n1", "n1"},
		"this node drains, and so does another one": {clusterOf(t, three, drainOf("n1"), drainOf("n2")), "s n1", "n3"},
		"its node is unknown":                       {clusterOf(t, []string{"n1"}), "s n9", "n1"},
	} {
		p := testPlacer(c.view, nil)
		got := p.Place("t", c.token)
		if got.Node != c.want || got.Here != (c.want == "n1") || got.URL != "ws://"+c.want {
			t.Errorf("%s: got %+v, want %s", name, got, c.want)
		}
	}
}

// TestPlaceOfForeignTokens verifies that a resume token does not affect placement if it is
// invalid or belongs to another tenant. Such a client starts a new session.
func TestPlaceOfForeignTokens(t *testing.T) {
	p := testPlacer(clusterOf(t, []string{"n1", "n2"}), nil)
	for _, c := range []struct{ tenant, token string }{{"t", "forged"}, {"other", "s n2"}} {
		if got := p.Place(c.tenant, c.token); !got.Here {
			t.Errorf("%+v: got %+v, want it here", c, got)
		}
	}
}

func TestPlaceOfNewSessions(t *testing.T) {
	v := clusterOf(t, []string{"n1", "n2", "n3"})
	if got := testPlacer(v, map[string]int{"n1": 1000, "n2": 1000, "n3": 1000}).Place("t", ""); !got.Here || got.Fresh {
		t.Errorf("within its share: got %+v, want it here", got)
	}
	full := testPlacer(v, map[string]int{"n1": 2000, "n2": 500, "n3": 500})
	for range 100 {
		if got := full.Place("t", ""); got.Here || !got.Fresh || got.PeerAddr != got.Node+":1" {
			t.Fatalf("above its share: got %+v, want another node", got)
		}
	}
	leaving := testPlacer(clusterOf(t, []string{"n1", "n2"}, drainOf("n1")), nil)
	if got := leaving.Place("t", ""); got.Node != "n2" || leaving.Alone() || !leaving.IsLeaving() {
		t.Errorf("while it drains: got %+v, want n2", got)
	}
	if alone := testPlacer(clusterOf(t, []string{"n1"}), nil); !alone.Alone() || alone.IsLeaving() {
		t.Error("one node: want it to be alone")
	}
}

func TestRemovedNodeIsLeaving(t *testing.T) {
	p := testPlacer(clusterOf(t, []string{"n2", "n3"}), nil)
	if p.IsLeaving() {
		t.Error("a node that has yet to register is reported as leaving")
	}
	p.IsRemoved = func() bool { return true }
	if !p.IsLeaving() {
		t.Error("a removed node is not reported as leaving")
	}
}

// TestMineIsTheRings verifies that IsHome accepts only session IDs that the placement ring
// assigns to this node, so that a client returns here whichever node it reconnects to.
func TestMineIsTheRings(t *testing.T) {
	v := clusterOf(t, []string{"n1", "n2", "n3"})
	p := testPlacer(v, nil)
	mine := 0
	for i := range 3000 {
		session := fmt.Sprint("s", i)
		if p.IsHome("t", session) {
			mine++
			if got := p.PlaceSession("t", session); !got.Here {
				t.Fatalf("%s: minted here, placed at %+v", session, got)
			}
		}
	}
	if mine < 700 || mine > 1300 {
		t.Errorf("%d of 3000 ids are mine: want about a third", mine)
	}
	if empty := testPlacer(ring.NewView(nil), nil); !empty.IsHome("t", "s") {
		t.Error("without a ring any id will do")
	}
}

func TestLoadsIgnoresAnOlderLeader(t *testing.T) {
	l := NewLoads("n1", func() int { return 7 })
	take := func(term uint64, sessions uint32) {
		l.Update(&clusterv1.Loads{Term: term, Nodes: []*clusterv1.NodeLoad{{Node: "n2", Sessions: sessions}, {Node: "n1", Sessions: 99}}})
	}
	take(3, 30)
	take(2, 20)
	if got, _ := l.loadOf("n2"); got != 30 {
		t.Errorf("got %d, want 30 of the newer leader", got)
	}
	if got, _ := l.loadOf("n1"); got != 99 {
		t.Errorf("got %d for this node, want 99, of the same age as the others", got)
	}
}
