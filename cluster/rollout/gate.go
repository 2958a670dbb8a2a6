package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	checkInterval = time.Second
	// maxCatchUp limits how long a pod waits for its own replicas outside a rollout. One broken
	// stream would otherwise keep all restarted pods out of the Service.
	maxCatchUp = 5 * time.Minute
)

// Deps holds the dependencies of a Gate.
type Deps struct {
	// Self is the node's ID, which is the name of its pod.
	Self string
	// Revision identifies the pod's template.
	Revision string
	// Ready returns nil if the node can serve clients.
	Ready func() error
	// Current returns nil if the node's stream replicas are up to date.
	Current func() error
	// Peers returns the other members of the cluster.
	Peers func() []Peer
	Web   *http.Client
	Log   *conditions.Log
}

// Gate delays the readiness of a pod until its replicas are up to date and, during a rollout, for
// as long as the cluster cannot spare the next pod. Only the lowest updated pod waits for the
// cluster, and the next pod is never waiting too, so the Service keeps a pod.
type Gate struct {
	// Immutable after NewGate.
	deps    Deps
	next    string // the pod that a rollout replaces after this one; empty for the lowest pod
	waiting *conditions.Condition

	err atomic.Pointer[error] // the result of the last check

	// Owned by Run.
	readyAt  time.Time // when the node first became ready
	caughtUp bool      // whether the replicas have been up to date since the start
	passed   bool      // whether the next pod has had this pod's revision
}

var errUnchecked = errors.New("rollout: the stream replicas have not been checked yet")

// NewGate returns a Gate that is closed until Run has checked the cluster.
func NewGate(d Deps) *Gate {
	g := &Gate{deps: d, waiting: d.Log.New(conditions.Kind{Began: "the pod reports that it is not ready, so that Kubernetes does not stop another pod",
		Over: "the pod no longer delays Kubernetes", Grace: 10 * time.Second}, "node", d.Self)}
	i := strings.LastIndexByte(d.Self, '-') + 1
	if ordinal, err := strconv.Atoi(d.Self[i:]); err == nil && ordinal > 0 {
		g.next = d.Self[:i] + strconv.Itoa(ordinal-1)
	}
	g.err.Store(&errUnchecked)
	return g
}

// Err returns nil if the pod may report that it is ready, provided that the node is ready. It does
// not block. A nil Gate is always open.
func (g *Gate) Err() error {
	if g == nil {
		return nil
	}
	return *g.err.Load()
}

// Run checks the cluster until the Gate is open for good or ctx is done. A later rollout does not
// concern this pod, because it replaces this pod before the next one.
func (g *Gate) Run(ctx context.Context) {
	for now := range ticks.Each(ctx, checkInterval) {
		if g.step(ctx, now) {
			return
		}
	}
}

// step updates the result of Err, and reports whether that result is final.
func (g *Gate) step(ctx context.Context, now time.Time) (final bool) {
	if err := g.deps.Ready(); err != nil {
		g.err.Store(&err) // the cluster must be checked again after the node has recovered
		return false
	}
	if g.readyAt.IsZero() {
		g.readyAt = now
	}
	err := g.check(ctx, now)
	g.err.Store(&err)
	if ctx.Err() == nil {
		g.waiting.Report(err)
	}
	return err == nil && g.passed
}

func (g *Gate) check(ctx context.Context, now time.Time) error {
	peers := g.deps.Peers()
	i := slices.IndexFunc(peers, func(p Peer) bool { return p.ID == g.next })
	stopsNext := false
	if i >= 0 && !g.passed {
		next := fetchStatus(ctx, g.deps.Web, peers[i], Path)
		g.passed = next.responds && next.revision == g.deps.Revision
		stopsNext = !g.passed && (next.responds || !next.Down)
	}
	g.passed = g.passed || g.next == ""
	if !g.caughtUp {
		err := g.deps.Current()
		if g.caughtUp = err == nil; err != nil && (stopsNext || now.Sub(g.readyAt) < maxCatchUp) {
			return fmt.Errorf("the stream replicas are not up to date: %w", err)
		}
	}
	if !stopsNext {
		return nil
	}
	return checkOthers(g.next, fetchAll(ctx, g.deps.Web, slices.Delete(peers, i, i+1), Path))
}
