package detector

import (
	"log/slog"
	"time"

	"hawser/cluster/health"
)

// Kind is what an Event is about.
type Kind string

// The kinds. All but Evicted, Replaced and Rejoined come from the leader.
const (
	Suspect   = Kind(health.Suspected) // a node's heartbeats are missing
	Refuted   = Kind(health.Refuted)   // it lives
	Duplicate = Kind(health.Duplicate) // two processes with its id
	Jitters   = Kind(health.Jitters)   // a release makes round trips of clients jitter
	Steady    = Kind(health.Steady)    // it does no longer
	Down      = Kind("down")           // it was evicted
	Health    = Kind("health")         // more or less of its weight counts
	Frozen    = Kind("frozen")         // too many suspects: the ring stays as it is
	Thawed    = Kind("thawed")         // they are back
	Evicted   = Kind("evicted")        // this node was, while it runs
	Replaced  = Kind("replaced")       // this node was, by a later start
	Rejoined  = Kind("rejoined")       // this node is in the ring again
	Losses    = Kind("losses")         // many clients were lost in the same way
)

// Event is something that an operator may want to know.
type Event struct {
	Time   time.Time `json:"time"`
	Kind   Kind      `json:"kind"`
	Node   string    `json:"node,omitempty"` // the event is about this node; empty: about all
	Reason string    `json:"reason,omitempty"`
}

// levels has the log level of each event. Those that are missing are Info: of a suspect
// nothing is known yet.
var levels = map[Kind]slog.Level{
	Duplicate: slog.LevelError,
	Jitters:   slog.LevelWarn,
	Down:      slog.LevelWarn,
	Frozen:    slog.LevelError,
	Evicted:   slog.LevelError,
	Replaced:  slog.LevelError,
}

// emit logs an event and calls OnEvent. c.mu must not be held.
func (c *Control) emit(k Kind, node, reason string) {
	level := levels[k]
	if level == slog.LevelInfo && k != Steady && c.log.Held() { // Steady ends a warning
		level = slog.LevelDebug // nodes that start are slow, and soon well
	}
	c.log.Log(level, "cluster event", "event", string(k), "node", node, "reason", reason)
	if c.deps.OnEvent != nil {
		c.deps.OnEvent(Event{Time: time.Now(), Kind: k, Node: node, Reason: reason})
	}
}
