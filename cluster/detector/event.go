package detector

import (
	"log/slog"
	"time"

	"hawser/cluster/health"
)

// Kind identifies the type of an Event.
type Kind string

// The kinds of events. Evicted, Replaced, Rejoined, Paused and Resumed are reported by the
// affected node, and all others by the leader.
const (
	Suspect   = Kind(health.Suspected) // a node's heartbeats are missing
	Refuted   = Kind(health.Refuted)   // a suspected node turned out to be alive
	Duplicate = Kind(health.Duplicate) // two processes use the same node ID
	Jitters   = Kind(health.Jitters)   // a hawser release is increasing the round-trip times of clients
	Steady    = Kind(health.Steady)    // a hawser release is no longer slower than the other releases
	Down      = Kind("down")           // a node was evicted
	Health    = Kind("health")         // a node's health changed
	Frozen    = Kind("frozen")         // the ring was frozen because too many nodes appear to have failed
	Thawed    = Kind("thawed")         // the ring was unfrozen because enough nodes recovered
	Evicted   = Kind("evicted")        // this node was evicted while it was running
	Replaced  = Kind("replaced")       // this node was replaced by a newer process with the same node ID
	Rejoined  = Kind("rejoined")       // this node is back in the ring
	Paused    = Kind("paused")         // this node is about to replace its process
	Resumed   = Kind("resumed")        // this node is serving again after a pause
	Overdue   = Kind(health.Overdue)   // a paused node has not returned in time
	Losses    = Kind("losses")         // many clients were disconnected with the same cause

	Anomaly      = Kind("anomaly")       // the cluster's traffic has become unusual
	AnomalyEnded = Kind("anomaly_ended") // the cluster's traffic is no longer unusual
)

// Event is a cluster event that is reported to operators.
type Event struct {
	Time   time.Time `json:"time"`
	Kind   Kind      `json:"kind"`
	Node   string    `json:"node,omitempty"` // the affected node; empty if the event concerns the whole cluster
	Reason string    `json:"reason,omitempty"`
}

// levels maps event kinds to log levels. Kinds that are not listed are logged at the Info
// level. That includes Suspect, because the failure has not been confirmed yet.
var levels = map[Kind]slog.Level{
	Duplicate: slog.LevelError,
	Jitters:   slog.LevelWarn,
	Overdue:   slog.LevelWarn,
	Down:      slog.LevelWarn,
	Frozen:    slog.LevelError,
	Thawed:    slog.LevelWarn, // resolves an error, so it must also be visible during startup
	Evicted:   slog.LevelError,
	Replaced:  slog.LevelError,
}

// emit logs an event and calls OnEvent. The caller must not hold c.mu.
func (c *Monitor) emit(k Kind, node, reason string) {
	level := levels[k]
	if level == slog.LevelInfo && k != Steady && c.log.Held() { // Steady events are always logged, because they resolve an earlier warning
		level = slog.LevelDebug // it is normal for nodes to be briefly slow during startup
	}
	c.log.Log(level, "cluster event", "event", string(k), "node", node, "reason", reason)
	if c.deps.OnEvent != nil {
		c.deps.OnEvent(Event{Time: time.Now(), Kind: k, Node: node, Reason: reason})
	}
}
