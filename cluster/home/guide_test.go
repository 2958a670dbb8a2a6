package home

import (
	"fmt"
	"testing"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestGuide follows one relayed client for a minute and verifies the times at which it is
// asked to reconnect.
func TestGuide(t *testing.T) {
	three := []int{100, 100, 100}
	ahead := func(node string) (int, int) { return map[string]int{"n1": 1000, "n2": 2000, "n3": 1000}[node], 0 }
	nameless := func(s *clusterv1.State) { s.Nodes[0].PublicUrl = "" }
	for name, c := range map[string]struct {
		view  *ring.View
		loads ring.Load
		want  string // times of the requests in seconds; "!" marks a mandatory move
	}{
		"this node has an address":                     {viewOf(three), ahead, "[2 4 8 16 32]"},
		"one address, the entry has room":              {viewOf(three, oneAddress), even, "[2 4 8 16 32]"},
		"one address, the entry has none":              {viewOf(three, oneAddress), ahead, "[]"},
		"the entry drains":                             {viewOf(three, oneAddress, drains(2)), ahead, "[0! 2! 4! 6! 8! 10!"},
		"the entry was removed":                        {viewOf([]int{100}, oneAddress), even, "[2! 4! 6! 8! 10!"},
		"one address, the entry is in another pool":    {viewOf(three, oneAddress, func(s *clusterv1.State) { s.Nodes[0].Pool = "gold" }), ahead, "[2 4 8 16 32]"},
		"this node drains":                             {viewOf(three, drains(1)), even, "[]"},
		"this node has no address":                     {viewOf(three, nameless), ahead, "[]"},
		"this node has no address, the entry has room": {viewOf(three, nameless), even, "[2 4 8 16 32]"},
		"the entry has no weight, one address":         {viewOf([]int{100, 0, 100}, oneAddress), even, "[]"},
		"the entry has no weight, an own address":      {viewOf([]int{100, 0, 100}), even, "[2 4 8 16 32]"},
	} {
		var g Guide[seat]
		got, began := []string{}, time.Unix(1, 0)
		for at := time.Duration(0); at < time.Minute; at += 500 * time.Millisecond {
			for _, ask := range g.Step(began.Add(at), c.view, "n1", c.loads, []RelayedClient[seat]{{seat{"s", new(string)}, "n2"}}) {
				text := fmt.Sprint(at.Seconds())
				if ask.Must {
					text += "!"
				}
				got = append(got, text)
			}
		}
		if text := fmt.Sprint(got); text != c.want && !(c.want[len(c.want)-1] != ']' && len(text) > len(c.want) && text[:len(c.want)] == c.want) {
			t.Errorf("%s: asked after %s s, want %s", name, text, c.want)
		}
	}
}

func TestOverloadPostponesOnlyOptionalMoves(t *testing.T) {
	three := []int{100, 100, 100}
	for view, want := range map[*ring.View]bool{viewOf(three): false, viewOf(three, drains(2)): true} {
		g, isAsked := Guide[seat]{IsOverloaded: true}, false
		for second := range int64(60) {
			due := g.Step(time.Unix(second, 0), view, "n1", even, []RelayedClient[seat]{{seat{"s", new(string)}, "n2"}})
			isAsked = isAsked || len(due) > 0
		}
		if isAsked != want {
			t.Errorf("the entry node is %v: the client is asked to move: got %t, want %t", view.Node("n2").GetState(), isAsked, want)
		}
	}
}

// TestGuideIsPaced verifies that a large number of relayed clients is asked to reconnect in
// batches, and that the state of departed clients is discarded.
func TestGuideIsPaced(t *testing.T) {
	v, now := viewOf([]int{100, 100}, drains(2)), time.Unix(1, 0)
	var guests []RelayedClient[seat]
	for i := range 10_000 {
		guests = append(guests, RelayedClient[seat]{seat{fmt.Sprint(i), new(string)}, "n2"})
	}
	var g Guide[seat]
	for _, want := range []int{500, 500, 500, 500, 500} {
		if got := len(g.Step(now, v, "n1", even, guests)); got != want {
			t.Errorf("got %d at a look, want %d", got, want)
		}
		now = now.Add(100 * time.Millisecond)
	}
	if g.Step(now.Add(time.Hour), v, "n1", even, nil); len(g.backoffs) != 0 {
		t.Errorf("%d guests are remembered that have gone", len(g.backoffs))
	}
}
