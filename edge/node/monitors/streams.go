package monitors

import (
	"context"
	"time"

	"hawser/cluster/fabric"
	"hawser/edge/node/component"
	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
)

// Streams reports history that is slow to read, and state rules whose storage is nearly full.
type Streams struct {
	fabric *fabric.Fabric
	reads  host.SlowReads
}

var (
	_ component.Runner          = (*Streams)(nil)
	_ component.TroubleReporter = (*Streams)(nil)
)

// NewStreams returns the monitor.
func NewStreams(f *fabric.Fabric) *Streams {
	count := func() (all, slow uint64) {
		stats := f.Stats()
		return stats.StreamReads, stats.SlowStreamReads
	}
	return &Streams{fabric: f, reads: host.SlowReads{Count: count}}
}

// Run implements component.Runner.
func (s *Streams) Run(ctx context.Context) { s.reads.Run(ctx) }

// Troubles implements component.TroubleReporter.
func (s *Streams) Troubles(time.Time) []*clusterv1.Trouble {
	all := s.reads.Troubles()
	for _, what := range s.fabric.States().StorageProblems() {
		all = append(all, &clusterv1.Trouble{What: what, Runbook: stateRunbook})
	}
	return all
}
