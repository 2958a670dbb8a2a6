package routing

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"hawser/cluster/fabric/history"
	"hawser/proto/names"
)

const broadcast = "@*" // the route of a shared channel without a home

// A Table lists a node's routes. The first rule that matches a channel applies.
type Table []Rule

// A Rule assigns a route to the channels that match a pattern.
type Rule struct {
	Pattern string `json:"pattern"`
	// Route is only compared for equality, also with the routes of other releases. It is empty for
	// local channels without a stream, which include the channels that match no rule.
	Route string `json:"route,omitempty"`
}

// announcement is the encoding of a Table. It is an object, so that later releases can add to it.
type announcement struct {
	Routes Table `json:"routes"`
	Progress
}

// Progress states how far a node has applied the cluster's stored settings.
type Progress struct {
	Version uint64 `json:"version,omitempty"`
	// Step is the number of the step that the node is performing for Version, or 0 after the last.
	Step int `json:"step,omitempty"`
	// IsCatchingUp is true if the node was away and has no subscribers yet. Other nodes disregard it.
	IsCatchingUp bool `json:"catching_up,omitempty"`
}

// IsBefore reports whether a node at p has yet to reach q.
func (p Progress) IsBefore(q Progress) bool {
	return p.Version < q.Version || p.Version == q.Version && p.Step != 0 && (q.Step == 0 || p.Step < q.Step)
}

// NewTable returns the routes of a node that has the given classes and subject prefix.
func NewTable(classes history.Classes, prefix string) (t Table) {
	for _, c := range classes {
		var route string
		if c.HasStream() {
			route = c.StreamName(prefix)
		}
		switch {
		case c.Home != "":
			route += fmt.Sprintf("@%s/%d", c.Home, c.HomeGeneration)
		case c.Broadcast:
			route += broadcast
		}
		t = append(t, Rule{Pattern: c.Pattern, Route: route})
	}
	for len(t) > 0 && t[len(t)-1].Route == "" {
		t = t[:len(t)-1]
	}
	return t
}

// Announcement returns the table in the form that Compare reads.
func (t Table) Announcement(p Progress) []byte {
	text, _ := json.Marshal(announcement{t, p}) // strings cannot fail
	return text
}

// RouteOf returns the route of a channel.
func (t Table) RouteOf(channel string) string {
	for _, r := range t {
		if names.Match(r.Pattern, channel) {
			return r.Route
		}
	}
	return ""
}

// SourceOf returns the part of a channel's route that its subscriptions depend on: its stream, or else its home.
func (t Table) SourceOf(channel string) string {
	stream, home, _ := strings.Cut(strings.TrimSuffix(t.RouteOf(channel), broadcast), "@")
	return cmp.Or(stream, home)
}
