package routing

import (
	"encoding/json"
	"maps"
	"slices"
)

// Conflicts holds the tables that differ from a node's own. It is immutable.
type Conflicts struct {
	own    Table
	others []group
	// HasSilent is true if some node's routes are unknown, because only other nodes hear it. Such a
	// node is assumed to agree.
	HasSilent bool
	// Progress holds the progress of the other nodes, by node ID.
	Progress map[string]Progress
}

// A group is the nodes that have the same table.
type group struct {
	table Table
	nodes []string
}

// Compare compares a node's table with the announcements of the other nodes, by node ID.
func Compare(own Table, announcements map[string][]byte) Conflicts {
	c := Conflicts{own: own, Progress: map[string]Progress{}}
	for _, node := range slices.Sorted(maps.Keys(announcements)) {
		var a announcement
		if json.Unmarshal(announcements[node], &a) != nil {
			c.HasSilent = true
			continue
		}
		if a.IsCatchingUp {
			continue
		}
		c.Progress[node] = a.Progress
		if slices.Equal(a.Routes, own) {
			continue
		}
		if i := slices.IndexFunc(c.others, func(g group) bool { return slices.Equal(g.table, a.Routes) }); i >= 0 {
			c.others[i].nodes = append(c.others[i].nodes, node)
		} else {
			c.others = append(c.others, group{table: a.Routes, nodes: []string{node}})
		}
	}
	return c
}

// IsEmpty reports whether all known tables are equal.
func (c Conflicts) IsEmpty() bool { return len(c.others) == 0 }

// Opponents returns the nodes that route a channel differently from this node.
func (c Conflicts) Opponents(channel string) (nodes []string) {
	route := c.own.RouteOf(channel)
	for _, g := range c.others {
		if g.table.RouteOf(channel) != route {
			nodes = append(nodes, g.nodes...)
		}
	}
	return nodes
}
