package routing

import (
	"slices"
	"testing"

	"hawser/cluster/fabric/history"
)

func TestOpponents(t *testing.T) {
	type classes = history.Classes
	all, plain := history.Class{Pattern: ">", History: true}, history.Class{Pattern: ">"}
	for _, c := range []struct {
		name         string
		ours, theirs classes
		differs      bool // for the channel orders.1; news.1 never differs
	}{
		{"history and none", classes{{Pattern: "orders.>", History: true}, plain}, classes{plain}, true},
		{"history and no rule", classes{{Pattern: "orders.>", History: true}}, nil, true},
		{"an exception from history", classes{{Pattern: "orders.>"}, all}, classes{all}, true},
		{"two streams", classes{{Pattern: "orders.>", History: true}, all}, classes{all}, true},
		{"a pattern within a segment", classes{{Pattern: "ord*", History: true}}, classes{{Pattern: "orders.*", History: true}}, true},
		{"state and history", classes{{Pattern: "orders.>", State: true}}, classes{{Pattern: "orders.>", History: true}}, true},
		{"state and none", classes{{Pattern: "orders.>", State: true}}, classes{plain}, true},
		{"shared and local", classes{{Pattern: "orders.>", Broadcast: true}}, classes{plain}, true},
		{"a home and none", classes{{Pattern: "orders.>", History: true, Home: "eu"}}, classes{{Pattern: "orders.>", History: true}}, true},
		{"two homes", classes{{Pattern: "orders.>", Home: "eu"}}, classes{{Pattern: "orders.>", Home: "us"}}, true},
		{"two generations", classes{{Pattern: "orders.>", Home: "eu"}}, classes{{Pattern: "orders.>", Home: "eu", Generation: 1}}, true},
		{"retention", classes{{Pattern: ">", History: true, MaxMessages: 5}}, classes{all}, false},
		{"rules without history", classes{{Pattern: "orders.>"}, plain}, nil, false},
		{"order", classes{{Pattern: "orders.>", History: true}, {Pattern: "news.>", State: true}},
			classes{{Pattern: "news.>", State: true}, {Pattern: "orders.>", History: true}}, false},
	} {
		ours, theirs := NewTable(c.ours, "hw"), NewTable(c.theirs, "hw")
		for _, side := range [][2]Table{{ours, theirs}, {theirs, ours}} {
			own, other := side[0].Announcement(), side[1].Announcement()
			conflicts := Compare(side[0], map[string][]byte{"same": own, "a": other, "b": other, "older": nil})
			var want []string
			if c.differs {
				want = []string{"a", "b"}
			}
			if got := conflicts.Opponents("orders.1"); !slices.Equal(got, want) || conflicts.Opponents("news.1") != nil || !conflicts.HasSilent {
				t.Errorf("%s: got %v for orders.1 and %v for news.1, want %v and none", c.name, got, conflicts.Opponents("news.1"), want)
			}
		}
	}
}

// TestAnnouncementIsStable pins the format, because nodes of different releases compare their routes.
func TestAnnouncementIsStable(t *testing.T) {
	classes := history.Classes{{Pattern: "a"}, {Pattern: "b", History: true, Home: "eu", Generation: 2}, {Pattern: "c", Broadcast: true}, {Pattern: "d"}}
	const want = `{"routes":[{"pattern":"a"},{"pattern":"b","route":"HW_hw_b-g2@eu/2"},{"pattern":"c","route":"@*"}]}`
	if got := NewTable(classes, "hw").Announcement(); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
