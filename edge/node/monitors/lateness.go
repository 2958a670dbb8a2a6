package monitors

import (
	"context"
	"time"

	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/observe/metrics"
	"hawser/proto/support/ticks"
)

// Lateness measures how late the node's timers fire, and reports whether the node is late. See package lateness.
type Lateness struct{ env component.Env }

var (
	_ component.Runner            = (*Lateness)(nil)
	_ component.HeartbeatReporter = (*Lateness)(nil)
)

type latenessStats struct {
	// 1 while the node's own timers and queues are so late that it extends its timeouts, otherwise 0. The usual cause is
	// a lack of CPU time.
	IsLate bool `metric:"hawser_node_late"`
}

// NewLateness returns the monitor.
func NewLateness(env component.Env) *Lateness {
	metrics.Register(env.Registry, func() latenessStats { return latenessStats{env.Lateness.IsLate()} })
	return &Lateness{env: env}
}

// Run implements component.Runner.
func (l *Lateness) Run(ctx context.Context) {
	meter, wasLate := l.env.Lateness, false
	due := time.Now().Add(ticks.Step)
	for now := range ticks.Each(ctx, ticks.Step) {
		meter.Record(now.Sub(due))
		due = now.Add(ticks.Within(ticks.Step))
		switch isLate := meter.IsLate(); {
		case isLate == wasLate:
		case isLate:
			l.env.Log.Info("this node is late, probably because it lacks CPU time, and extends its timeouts", "node", l.env.Node)
			wasLate = true
		default:
			l.env.Log.Info("this node is no longer late", "node", l.env.Node)
			wasLate = false
		}
	}
}

// ReportHeartbeat implements component.HeartbeatReporter.
func (l *Lateness) ReportHeartbeat(h *membership.HeartbeatStats) { h.IsLate = l.env.Lateness.IsLate() }
