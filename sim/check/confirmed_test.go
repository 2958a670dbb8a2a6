package check

import (
	"slices"
	"strings"
	"testing"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

// confirmedBy returns the events of publication p1, which only c0 on n1 subscribes to.
func confirmedBy(t float64, node string) story {
	return story{
		at(t, event.Event{Kind: event.Published, Client: "a0", Channel: "acme/live", ID: "p1", OK: true}),
		at(t, event.Event{Kind: event.Confirmed, Client: "a0", Channel: "acme/live", ID: "p1", Node: node}),
	}
}

func live(t float64, kind event.Kind) event.Event {
	return at(t, event.Event{Kind: kind, Client: "c0", Channel: "acme/live", ID: "p1", Node: "n2", OK: true})
}

func unready(t float64, id string) event.Event {
	return at(t, event.Event{Kind: event.Ready, Node: id})
}

func TestConfirmedMeansDelivered(t *testing.T) {
	const (
		unchecked = "unchecked"
		holds     = "holds"
	)
	var (
		begin     = story{node(1, event.NodeStarted, "n3"), live(2, event.Subscribed)}
		via       = confirmedBy(20, "n2")
		warning   = story{degraded(24, "n1", true), degraded(27, "n1", false)}
		restart   = story{node(10, event.NodeStopped, "n2"), node(11, event.NodeStarted, "n2")}
		natsCut   = story{fault(5, "F51", "n2", "cut n2 <-> nats")}
		linkCut   = story{fault(5, "F3", "n1", "cut n1 <-> n2 for 1m")}
		offline   = story{fault(19, "F3", "n1", "cut n1 <-> clients"), healed(30)}
		split     = story{fault(5, "F51", "", "nats-split for 45s"), healed(50)}
		next      = at(31, event.Event{Kind: event.Delivered, Client: "c0", Channel: "acme/live", ID: "p2"})
		stepAside = story{unready(11, "n2")}
	)
	for _, c := range []struct {
		id, name string
		proxied  bool
		events   []story
		want     string // unchecked, holds, or a part of the violation's message
	}{
		{"I24", "delivered", false, []story{via, {live(21, event.Delivered)}}, holds},
		{"I24", "delivered before the confirmation", false, []story{{via[0], live(20, event.Delivered), via[1]}}, holds},
		{"I24", "lost", false, []story{via}, "c0 on n1 never received p1 on channel acme/live, which n2 confirmed at 20.000s, 18s after"},
		{"I24", "delivered to another client", false, []story{via, {fired(21, "c1", "p1")}}, "never received p1"},
		{"I24", "not confirmed", false, []story{via[:1]}, unchecked},
		{"I24", "sent before the subscription", false, []story{{live(3, event.Unsubscribed), via[0], live(20, event.Subscribed), via[1]}}, unchecked},
		{"I24", "warned afterward", false, []story{via, warning}, holds},
		{"I24", "warned already", false, []story{{degraded(19, "n1", true)}, via}, holds},
		{"I24", "warning withdrawn before", false, []story{{degraded(15, "n1", true), degraded(19, "n1", false)}, via}, "never received p1"},
		{"I24", "warned too late", false, []story{via, {degraded(36, "n1", true)}}, "never received p1"},
		{"I24", "disconnected", false, []story{via, {live(30, event.Disconnected)}}, holds},
		{"I24", "moved with a gap", false, []story{via, {live(29, event.Dialed), live(30, event.Gap), live(30, event.Moved), next}}, holds},
		{"I24", "moved without a gap", false, []story{via, {live(29, event.Dialed), live(30, event.Moved), next}}, "never received p1"},
		{"I24", "moved and not subscribed again", false, []story{via, {live(29, event.Dialed), live(30, event.Moved)}}, unchecked},
		{"I24", "sent during a move", false, []story{{live(19, event.Moved)}, via}, unchecked},
		{"I24", "sent after a move", false, []story{{live(19, event.Moved), live(19.5, event.Subscribed)}, via}, "never received p1"},
		{"I24", "unsubscribed", false, []story{via, {live(30, event.Unsubscribed)}}, holds},
		{"I24", "unsubscribed from another channel", false, []story{via, {at(30, event.Event{Kind: event.Unsubscribed, Client: "c0", Channel: "acme/news"})}}, "never received"},
		{"I24", "dead connection noticed late", false, []story{offline[:1], via, offline[1:], {live(55, event.Disconnected)}}, holds},
		{"I24", "lost on a connection that recovered", false, []story{offline[:1], via, offline[1:]}, "never received p1"},
		{"I24", "warned after a NATS split", false, []story{split[:1], via, split[1:], {degraded(52, "n1", true)}}, holds},
		{"I24", "not warned after a NATS split", false, []story{split[:1], via, split[1:]}, "never received p1"},
		{"I24", "dropped by nats-loss", false, []story{{fault(5, "F53", "n1", "nats-loss n1")}, via}, unchecked},

		{"I25", "healthy node", false, []story{via}, unchecked},
		{"I25", "delivered after a restart", false, []story{restart, via, {live(21, event.Delivered)}}, holds},
		{"I25", "lost after a restart", false, []story{restart, via}, "shortly after that node had started"},
		{"I25", "cut off from NATS", false, []story{natsCut, via, warning}, "although that node was cut off"},
		{"I25", "only just cut off from NATS", false, []story{{fault(18, "F51", "n2", "cut n2 <-> nats")}, via, warning}, unchecked},
		{"I25", "stood aside", true, []story{linkCut, stepAside, via, warning}, "although that node was cut off"},
		{"I25", "the subscriber's node stood aside", true, []story{linkCut, {unready(11, "n1")}, via, warning}, unchecked},

		{"I26", "warned", true, []story{linkCut, via, warning}, holds},
		{"I26", "silent", true, []story{linkCut, via}, "while the link between the two nodes was cut"},
		{"I26", "another link", true, []story{{fault(5, "F3", "n1", "cut n1 <-> n3")}, via}, unchecked},
		{"I26", "external NATS", false, []story{linkCut, via}, unchecked},
		{"I26", "one end stands aside", true, []story{linkCut, stepAside}, holds},
		{"I26", "both ends stand aside", true, []story{linkCut, stepAside, {unready(12, "n1")}}, "only 1 of 3 nodes are ready"},
		{"I26", "two links", true, []story{{fault(5, "F3", "n1", "cut n1 <-> n2 n3")}, stepAside, {unready(12, "n1")}}, unchecked},
	} {
		t.Run(c.id+" "+c.name, func(t *testing.T) {
			s := &scenario.Scenario{Name: "story", Embedded: c.proxied, Proxied: c.proxied}
			for _, v := range judge(s, calm(), begin, slices.Concat(c.events...), story{note(100)}) {
				got := holds
				switch {
				case v.ID != c.id:
					continue
				case v.Count > 0:
					got = v.Broken[0].Text
				case v.Judged == 0:
					got = unchecked
				}
				if !strings.Contains(got, c.want) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			}
		})
	}
}

// TestOrderAfterPublisherMoves verifies that I3 accepts a late publication without history only if
// its publisher has left a node that had a fault.
func TestOrderAfterPublisherMoves(t *testing.T) {
	cut := story{fault(2, "F51", "n2", "nats-cut n2")}
	first := story{sentBy(3, "c1", "p1")}
	move := story{at(4, event.Event{Kind: event.Moved, Client: "c1", Node: "n1"})}
	late := story{sentBy(20, "c1", "p2"), fired(20, "c0", "p2"), fired(21, "c0", "p1")}
	for name, c := range map[string]struct {
		events story
		want   uint64
	}{
		"fault and move": {slices.Concat(cut, first, move, late), 0},
		"only a fault":   {slices.Concat(cut, first, late), 1},
		"only a move":    {slices.Concat(first, move, late), 1},
	} {
		for _, v := range judge(&scenario.Scenario{Name: "story"}, calm(), c.events) {
			if v.ID == "I3" && uint64(v.Count) != c.want {
				t.Errorf("%s: got %d violations, want %d", name, v.Count, c.want)
			}
		}
	}
}

// TestOpeningLostWithEmbeddedServer verifies that the journal's audit decides about a missing event if an embedded
// NATS server may have lost it.
func TestOpeningLostWithEmbeddedServer(t *testing.T) {
	crash := story{fault(3, "F20", "n3", "crash n3"), node(3, event.NodeCrashed, "n3")}
	end, audit := story{closed(4, "n1", "sc0", 2, "replaced")}, story{exact(101)}
	for name, c := range map[string]struct {
		embedded bool
		events   story
		want     uint64
	}{
		"the journal is whole": {true, slices.Concat(crash, end, audit), 0},
		"no audit":             {true, slices.Concat(crash, end), 1},
		"external NATS":        {false, slices.Concat(crash, end, audit), 1},
	} {
		checks := judge(&scenario.Scenario{Name: "story", Embedded: c.embedded}, calm(), c.events)
		for _, v := range checks {
			if v.ID == "I7" && v.Count != c.want {
				t.Errorf("%s: got %d violations, want %d: %v", name, v.Count, c.want, v.Broken)
			}
		}
	}
}
