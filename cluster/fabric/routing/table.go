package routing

import (
	"encoding/json"
	"fmt"

	"hawser/cluster/fabric/history"
	"hawser/proto/names"
)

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
			route += "@*"
		}
		t = append(t, Rule{Pattern: c.Pattern, Route: route})
	}
	for len(t) > 0 && t[len(t)-1].Route == "" {
		t = t[:len(t)-1]
	}
	return t
}

// Announcement returns the table in the form that Compare reads.
func (t Table) Announcement() []byte {
	text, _ := json.Marshal(announcement{Routes: t}) // strings cannot fail
	return text
}

func (t Table) routeOf(channel string) string {
	for _, r := range t {
		if names.Match(r.Pattern, channel) {
			return r.Route
		}
	}
	return ""
}
