package pgoutbox

import (
	"context"
	"crypto/rand"
	"errors"
	"sync/atomic"
	"time"

	"hawser/edge/backend/api"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// standbyInterval is how often a node tries to connect, or to take the lease.
const standbyInterval = 500 * time.Millisecond

// Config identifies the database and the tenants for which it may act.
type Config struct {
	URL     string
	Tenants []string // may contain api.AnyTenant
}

// Channels stores publications conditionally. See fabric.Fabric for the contracts.
type Channels interface {
	Checkpoint(ctx context.Context, tenant, channel string, since *clientv1.Position) (*clusterv1.Checkpoint, error)
	PublishAfter(
		tenant, key, stamp string,
		after *clientv1.Position,
		p *clientv1.Publication,
		done func(*clientv1.Position, error),
	)
}

// Deps holds the dependencies of a Worker. All fields are required.
type Deps struct {
	Cluster string // the names of the cluster and of its region
	// ClusterID returns the generated ID that identifies the outbox's owner, or "" until it is known.
	ClusterID func() string
	Node      string
	IsMember  func(node string) bool
	Execute   func(context.Context, api.Command) (unreached []string, failure *clientv1.Error)
	Channels  Channels
	States    api.States
	// IsReady reports whether this node should run commands. If not, it leaves the lease to another node.
	IsReady   func() bool
	IsRemoved func(tenant string) bool
	Log       *conditions.Log
}

// Worker is one node's part of the outbox.
type Worker struct {
	// Immutable after New.
	deps    Deps
	process string
	outage  *conditions.Condition

	// Owned by Run.
	unsettled []row // they have run; kept across terms, so that a database restart repeats nothing
	locked    []row // they have run, but an open transaction has changed or locked them
	lastLease lease
	stranger  string    // the process of another installation that was seen to renew the lease
	relistAt  time.Time // after a failed listing, the terms do without one until then

	// Safe for concurrent use.
	layout atomic.Pointer[layout]
	status status
}

// New returns a Worker that is not running.
func New(deps Deps) *Worker {
	return &Worker{deps: deps, process: rand.Text(), outage: deps.Log.New(conditions.Kind{
		Began: "outbox database unusable",
		Over:  "outbox database usable again",
	})}
}

// Run competes for the lease and runs commands until ctx is done. It may be called again after it has returned.
func (w *Worker) Run(ctx context.Context, cfg Config) {
	w.status.update(func(s *status) { s.Enabled = true })
	defer w.status.update(func(s *status) { s.Enabled, s.Up, s.outage, s.isForeign = false, false, nil, false })
	for {
		switch err := w.serveConnection(ctx, cfg); {
		case ctx.Err() != nil:
		case errors.Is(err, errLeaseLost):
			w.deps.Log.Info("outbox lease lost", "err", err)
		default:
			w.reportDatabase(err)
		}
		if !ticks.Sleep(ctx, standbyInterval) {
			return
		}
	}
}

// serveConnection uses one connection until it fails or ctx is done.
func (w *Worker) serveConnection(ctx context.Context, cfg Config) error {
	db, err := connect(ctx, cfg.URL)
	if err != nil {
		return err
	}
	defer db.close()
	for {
		began := time.Now()
		held, err := w.compete(ctx, db)
		// An open snapshot makes the lease expensive to find for a node that does not hold it.
		pause := min(max(standbyInterval, 10*time.Since(began)), leaseTime/2)
		if held {
			err = newTerm(w, cfg, db).run(ctx)
		}
		if err != nil && !errors.As(err, new(foreignError)) {
			return err
		}
		w.reportDatabase(err)
		if !ticks.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

func (w *Worker) reportDatabase(err error) {
	isForeign := errors.As(err, new(foreignError))
	if err != nil {
		err = errors.New(shorten(err.Error()))
	}
	w.outage.Report(err)
	w.status.update(func(s *status) { s.Up, s.outage, s.isForeign = err == nil, err, isForeign })
}
