package evacuate

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
)

// Deps are the parts of the node that an Evacuator uses. All are required.
type Deps struct {
	Self     string
	View     func() *ring.View
	Delivers func() bool
	Conns    func() []*actors.Conn
	Within   func() time.Duration // cluster.move_within
	Web      *http.Client         // for the admin ports of other nodes
	Log      *slog.Logger

	// ReleaseApplications closes the connections of applications to the embedded NATS server.
	ReleaseApplications func() (int, error)
	// Probe returns nil if a node responds on its peer port.
	Probe func(ctx context.Context, node, addr string) error
	// RelayHomes returns the nodes to which clients are relayed, and CloseRelays disconnects
	// the clients that are relayed to one of them.
	RelayHomes  func() []string
	CloseRelays func(node string)
}

// Stats counts since the node started.
type Stats struct {
	Active       bool   // the node is sending its clients away
	Invitations  uint64 // move messages
	Closed       uint64 // connections whose clients ignored them
	Rejected     uint64 // attempts to resume a session on this node
	Applications uint64 // NATS connections that were closed
}

// Evacuator runs the evacuations of a node. Its methods may be called from any goroutine.
type Evacuator struct {
	deps Deps // immutable

	failing, active                             atomic.Bool
	invitations, closed, rejected, applications atomic.Uint64

	mu     sync.Mutex
	rules  home.Evacuation[*actors.Conn] // guarded by mu
	survey home.Survey                   // guarded by mu
}

// New returns an Evacuator that does nothing until Run.
func New(d Deps) *Evacuator { return &Evacuator{deps: d} }

// Run blocks until ctx ends.
func (e *Evacuator) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { e.surveyLoop(ctx) })
	loops.Go(func() { e.relayLoop(ctx) })
	e.stepLoop(ctx)
}

// Active reports whether the node is sending its clients away.
func (e *Evacuator) Active() bool { return e.active.Load() }

// Stats returns the counters.
func (e *Evacuator) Stats() Stats {
	return Stats{e.Active(), e.invitations.Load(), e.closed.Load(), e.rejected.Load(), e.applications.Load()}
}

// RejectsResume is actors.Deps.RejectsResume.
func (e *Evacuator) RejectsResume(session string, issuedHere, connected bool) bool {
	if !e.failing.Load() {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	rejects := e.rules.RejectsResume(time.Now(), session, issuedHere, connected)
	if rejects {
		e.rejected.Add(1)
	}
	return rejects
}

func (e *Evacuator) stepLoop(ctx context.Context) {
	for range ticks.Each(ctx, home.EvacuationStep) {
		e.step(e.deps.Delivers())
	}
}

func (e *Evacuator) step(delivers bool) {
	e.mu.Lock()
	e.failing.Store(!delivers)
	if delivers {
		e.survey = home.Survey{}
	}
	plan := e.rules.Step(time.Now(), delivers, e.survey, e.deps.Conns)
	active, outlook := e.rules.Active(), e.survey.Outlook
	e.mu.Unlock()

	switch was := e.active.Swap(active); {
	case active && !was:
		e.deps.Log.Info("this node cannot deliver and invites its clients to move to other nodes", "node", e.deps.Self,
			"connections", len(e.deps.Conns()), "other_node_ready", outlook == home.BetterNode)
	case was && !active:
		e.deps.Log.Info("this node no longer invites its clients to move", "node", e.deps.Self, "delivers", delivers)
	}
	MoveClients(plan, e.deps.Within())
	e.invitations.Add(uint64(len(plan.Invite)))
	e.closed.Add(uint64(len(plan.Close)))
	if plan.ReleaseApplications {
		e.releaseApplications()
	}
}

// MoveClients carries out the part of a plan that concerns clients.
func MoveClients(p home.Plan[*actors.Conn], within time.Duration) {
	for _, o := range p.Invite {
		o.Conn.Invite(&clientv1.Move{Url: o.To.URL, Node: o.To.Node, WithinMs: uint32(within.Milliseconds()), Reason: home.MoveDegraded})
	}
	for _, o := range p.Close {
		o.Conn.Disconnect(cause.Moved, 0, o.To.URL)
	}
}

func (e *Evacuator) releaseApplications() {
	released, err := e.deps.ReleaseApplications()
	if err != nil {
		e.deps.Log.Warn("cannot close the NATS connections of applications", "node", e.deps.Self, "err", err)
	}
	if released > 0 {
		e.applications.Add(uint64(released))
		e.deps.Log.Info("closed the NATS connections of applications so that they fail over", "node", e.deps.Self, "connections", released)
	}
}
