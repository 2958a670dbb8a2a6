package component

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"hawser/cluster/membership"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// Pass selects when a component is closed. Within a pass, components are closed in reverse order.
type Pass int

const (
	// WithNATS is the first pass. It includes NATS itself, so the components that were opened later,
	// such as presence and the journal, can still use NATS while they shut down.
	WithNATS Pass = iota
	// BeforeActors is for components that cancel requests whose results the actors must receive.
	BeforeActors
	// WithActors is for the actor system and the components that must outlive it. It follows NATS,
	// which would otherwise deliver messages to stopped shards.
	WithActors
)

// List holds the open components of a node, in the order in which they were opened. The zero value
// is an empty list. It is safe for concurrent use, because heartbeats begin before it is complete.
type List struct {
	mu      sync.Mutex
	entries []entry // guarded by mu; only appended to
}

type entry struct {
	name      string
	pass      Pass
	component any
}

// Add appends a component that is closed in the first pass. The name is for log messages.
func (l *List) Add(name string, component any) { l.AddClosing(WithNATS, name, component) }

// AddClosing appends a component that is closed in the given pass.
func (l *List) AddClosing(pass Pass, name string, component any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, entry{name, pass, component})
}

func (l *List) snapshot() []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries
}

// All returns the components that have type T or implement it, in the order of the list.
func All[T any](l *List) (all []T) {
	for _, e := range l.snapshot() {
		if c, ok := e.component.(T); ok {
			all = append(all, c)
		}
	}
	return all
}

// ListenToPeers subscribes the components that are in the list so far. The subscriptions end
// before those components are closed.
func (l *List) ListenToPeers() error {
	for _, c := range All[PeerListener](l) {
		stop, err := c.ListenToPeers()
		if err != nil {
			return err
		}
		l.Add("subscription", subscription(stop))
	}
	return nil
}

type subscription func()

// Close implements Closer.
func (stop subscription) Close(context.Context) error {
	stop()
	return nil
}

// Run starts the background work of all components. Runners use the "running" context, and
// ServingRunners use the "serving" context.
func (l *List) Run(running, serving context.Context, life *Lifetime) {
	for _, c := range All[Runner](l) {
		life.Go(func() { c.Run(running) })
	}
	for _, c := range All[ServingRunner](l) {
		life.Go(func() { c.RunUntilStop(serving) })
	}
}

// Check returns the error of the first Stager that rejects a configuration. It changes nothing.
func (l *List) Check(next config.Config) error {
	for _, c := range All[Stager](l) {
		change, err := c.Stage(next)
		if err != nil {
			return err
		}
		if change.Discard != nil {
			defer change.Discard()
		}
	}
	return nil
}

// AwaitSettled waits for all Settlers.
func (l *List) AwaitSettled(ctx context.Context) error {
	for _, c := range All[Settler](l) {
		if err := c.AwaitSettled(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Reload applies a configuration. If a Stager rejects it, nothing changes. The staged changes are
// committed in reverse order, so the channel rules of the actors are in place before the filters
// and protocols that rely on them. All Reloaders follow, even if some of them fail.
func (l *List) Reload(next config.Config) error {
	var commits []func() error
	for _, c := range All[Stager](l) {
		change, err := c.Stage(next)
		if err != nil {
			return err
		}
		if change.Discard != nil {
			defer change.Discard()
		}
		if change.Commit != nil {
			commits = append(commits, change.Commit)
		}
	}
	for _, commit := range slices.Backward(commits) {
		if err := commit(); err != nil {
			return err
		}
	}
	var errs []error
	for _, c := range All[Reloader](l) {
		errs = append(errs, c.Reload(next))
	}
	return errors.Join(errs...)
}

// Heartbeat returns the statistics and the problems for the node's next heartbeat. A heartbeat
// has room for only a few problems, so the earlier components take priority.
func (l *List) Heartbeat() (h membership.HeartbeatStats) {
	for _, c := range All[HeartbeatReporter](l) {
		c.ReportHeartbeat(&h)
	}
	now := time.Now()
	for _, c := range All[TroubleReporter](l) {
		h.Troubles = append(h.Troubles, c.Troubles(now)...)
	}
	return h
}

// DescribeLinks adds the node's connections to clients, NATS, load balancers and backends.
func (l *List) DescribeLinks(a *clusterv1.LinksAnswer) {
	for _, c := range All[LinkDescriber](l) {
		c.DescribeLinks(a)
	}
}

// Close closes all components, one pass after the other.
func (l *List) Close(log *slog.Logger) {
	for pass := range WithActors + 1 {
		for _, e := range slices.Backward(l.snapshot()) {
			if c, ok := e.component.(Closer); ok && e.pass == pass {
				Close(log, e.name, c.Close)
			}
		}
	}
}
