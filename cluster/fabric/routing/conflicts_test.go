package routing

import (
	"slices"
	"testing"

	"hawser/cluster/fabric/history"
	"hawser/proto/support/channelrule"
)

func TestOpponents(t *testing.T) {
	type classes = history.Classes
	all := history.Class{Rule: channelrule.Rule{Pattern: ">", Class: channelrule.History}}
	plain := history.Class{Rule: channelrule.Rule{Pattern: ">"}}
	for _, c := range []struct {
		name         string
		ours, theirs classes
		differs      bool // for the channel orders.1; news.1 never differs
	}{
		{"history and none", classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}}, plain},
			classes{plain}, true},
		{"history and no rule",
			classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}}}, nil, true},
		{"an exception from history", classes{{Rule: channelrule.Rule{Pattern: "orders.>"}}, all}, classes{all}, true},
		{"two streams", classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}}, all},
			classes{all}, true},
		{"a pattern within a segment", classes{{Rule: channelrule.Rule{Pattern: "ord*", Class: channelrule.History}}},
			classes{{Rule: channelrule.Rule{Pattern: "orders.*", Class: channelrule.History}}}, true},
		{"state and history", classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.State}}},
			classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}}}, true},
		{"state and none", classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.State}}},
			classes{plain}, true},
		{"shared and local", classes{{Rule: channelrule.Rule{Pattern: "orders.>"}, Broadcast: true}},
			classes{plain}, true},
		{
			"a home and none",
			classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History, Home: "eu"}}},
			classes{{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}}},
			true,
		},
		{"two homes", classes{{Rule: channelrule.Rule{Pattern: "orders.>", Home: "eu"}}},
			classes{{Rule: channelrule.Rule{Pattern: "orders.>", Home: "us"}}}, true},
		{"two generations", classes{{Rule: channelrule.Rule{Pattern: "orders.>", Home: "eu"}}},
			classes{{Rule: channelrule.Rule{Pattern: "orders.>", Home: "eu", HomeGeneration: 1}}}, true},
		{"retention", classes{{Rule: channelrule.Rule{Pattern: ">", Class: channelrule.History, HistoryMessages: 5}}},
			classes{all}, false},
		{"rules without history", classes{{Rule: channelrule.Rule{Pattern: "orders.>"}}, plain}, nil, false},
		{
			"order",
			classes{
				{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}},
				{Rule: channelrule.Rule{Pattern: "news.>", Class: channelrule.State}},
			},
			classes{
				{Rule: channelrule.Rule{Pattern: "news.>", Class: channelrule.State}},
				{Rule: channelrule.Rule{Pattern: "orders.>", Class: channelrule.History}},
			},
			false,
		},
	} {
		ours, theirs := NewTable(c.ours, "hw"), NewTable(c.theirs, "hw")
		for _, side := range [][2]Table{{ours, theirs}, {theirs, ours}} {
			own, other := side[0].Announcement(Progress{}), side[1].Announcement(Progress{})
			conflicts := Compare(side[0], map[string][]byte{"same": own, "a": other, "b": other, "unheard": nil})
			var want []string
			if c.differs {
				want = []string{"a", "b"}
			}
			got := conflicts.Opponents("orders.1")
			if !slices.Equal(got, want) || conflicts.Opponents("news.1") != nil || !conflicts.HasSilent {
				t.Errorf("%s: got %v for orders.1 and %v for news.1, want %v and none",
					c.name, got, conflicts.Opponents("news.1"), want)
			}
		}
	}
}

// TestAnnouncementIsStable pins the format, because nodes of different releases compare their routes.
func TestAnnouncementIsStable(t *testing.T) {
	classes := history.Classes{
		{Rule: channelrule.Rule{Pattern: "a"}},
		{Rule: channelrule.Rule{Pattern: "b", Class: channelrule.History, Home: "eu", HomeGeneration: 2}},
		{Rule: channelrule.Rule{Pattern: "c"}, Broadcast: true},
		{Rule: channelrule.Rule{Pattern: "d"}},
	}
	const want = `{"routes":[{"pattern":"a"},{"pattern":"b","route":"HW_hw_b-g2@eu/2"},{"pattern":"c","route":"@*"}]}`
	if got := NewTable(classes, "hw").Announcement(Progress{}); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
