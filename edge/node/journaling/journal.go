package journaling

import (
	"context"
	"errors"
	"sync/atomic"

	"hawser/actors"
	"hawser/cluster/detector"
	"hawser/cluster/fabric"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	pausev1 "hawser/proto/support/pause/v1"
)

// Deps holds the dependencies of a Journal.
type Deps struct {
	Recorder  *Recorder
	Inherited *pausev1.State // nil unless this process continues an earlier one
	Fabric    *fabric.Fabric
	Member    *membership.Member
	Leader    *membership.Leader
	System    *actors.System
	DrainErr  func() error
	Announce  func(detector.Event)
}

// Journal maintains the node's segment of the session journal. It does nothing if the journal is
// disabled.
type Journal struct {
	// Immutable after Open.
	env      component.Env
	deps     Deps
	journal  *journal.Journal // nil if the journal is disabled
	fencedAt chan uint64      // receives the incarnation number whose segment another node has sealed; capacity 1

	largestLossGroup atomic.Int64                  // see host.Losses
	tally            atomic.Pointer[journal.Tally] // set once it has caught up; see followJournal
}

var (
	_ component.Runner = (*Journal)(nil)
	_ component.Closer = (*Journal)(nil)
)

// Open opens the session journal and starts a new journal segment for this run of
// the node. After a handover, it continues the segment of the previous process instead.
func Open(env component.Env, deps Deps) (*Journal, error) {
	jr, cfg := &Journal{env: env, deps: deps, fencedAt: make(chan uint64, 1)}, env.Config()
	metrics.RegisterDisconnects(env.Registry, jr.recentDisconnects)
	if !IsEnabled(cfg) {
		return jr, nil
	}
	c := journalConfig(cfg)
	c.OnFenced = func(incarnation uint64) {
		select {
		case jr.fencedAt <- incarnation:
		default: // reregisterLoop already has a pending notification
		}
	}
	j, err := deps.Fabric.OpenJournal(c)
	if err != nil {
		return nil, err
	}
	jr.journal = j
	deps.Recorder.journal.Store(j)
	inherited := deps.Inherited.GetJournal()
	if inherited != nil {
		j.Continue(inherited)
	}
	if inherited.GetIncarnation() != deps.Member.Incarnation() {
		j.Begin(deps.Member.Incarnation())
	}
	return jr, nil
}

// Run implements component.Runner.
func (jr *Journal) Run(ctx context.Context) {
	if jr.journal != nil {
		seal := func(ctx context.Context) { jr.deps.Member.SealJournal(ctx, jr.journal) }
		component.RunAll(ctx, seal, jr.reregisterLoop, jr.watchLosses, jr.followJournal, jr.correctLastRun)
	}
}

// Close implements component.Closer.
func (jr *Journal) Close(ctx context.Context) error {
	if jr.journal == nil {
		return nil
	}
	err := jr.journal.Close(ctx)
	return errors.Join(err, jr.saveUnwritten())
}

// Stats returns the journal statistics, or zero values if the journal is disabled.
func (jr *Journal) Stats() journal.Stats {
	if j := jr.journal; j != nil {
		return j.Stats()
	}
	return journal.Stats{}
}

// IsEnabled reports whether c enables the session journal.
func IsEnabled(c config.Config) bool {
	return c.Journal.Mode != config.JournalOff && (c.NATS.URL != "" || c.NATS.JetStream)
}

// journalConfig converts c to the configuration of package journal.
func journalConfig(c config.Config) journal.Config {
	j := journal.DefaultConfig()
	j.Require, j.Wait, j.MaxAge, j.MaxBytes = c.Journal.Mode == config.JournalRequire, c.Journal.Wait, c.Journal.Age, int64(c.Journal.Bytes)
	j.Replicas, j.Queue, j.Events, j.EventRate = c.Journal.Replicas, c.Journal.Queue, c.Journal.Events, c.Journal.EventRate
	return j
}
