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

// Deps holds the components of the node that an Evacuator uses. All fields are required.
type Deps struct {
	Self     string
	View     func() *ring.View
	Delivers func() bool
	Recovers func() bool // reports whether a node that cannot deliver is likely to recover by itself
	Conns    func() []*actors.Conn
	Within   func() time.Duration // returns the cluster.move_within setting
	Web      *http.Client         // client for the admin endpoints of other nodes
	Log      *slog.Logger

	// IsOverloadShared reports whether an overload appears to affect much of the cluster.
	IsOverloadShared func() bool
	// ReleaseApplications closes the backends' connections to the embedded NATS server.
	ReleaseApplications func() (int, error)
	// Probe returns nil if a node responds on its peer port.
	Probe func(ctx context.Context, node, addr string) error
	// RelayHomes returns the IDs of the nodes to which this node relays clients.
	// CloseRelays disconnects the clients that are relayed to the given node.
	RelayHomes  func() []string
	CloseRelays func(node string)
}

// Stats reports whether an evacuation is in progress, along with totals since the node
// started.
type Stats struct {
	// 1 if this node cannot deliver messages and is asking its clients to move to other nodes, otherwise 0.
	Active bool `metric:"hawser_cluster_evacuating"`
	// Number of times that this node asked a client to move to another node because this node could not deliver
	// messages.
	Invitations uint64 `metric:"hawser_cluster_evacuation_invitations_total"`
	// Number of connections closed because this node could not deliver messages and the client did not move to another
	// node.
	Closed uint64 `metric:"hawser_cluster_evacuation_closes_total"`
	// Number of session resume attempts that this node rejected because it could not deliver messages.
	Rejected uint64 `metric:"hawser_cluster_evacuation_rejected_resumes_total"`
	// Number of times that this node disconnected a backend from the embedded NATS server to make the backend fail
	// over to another node.
	Applications uint64 `metric:"hawser_cluster_evacuation_nats_closes_total"`
}

// Evacuator moves clients off a node that cannot deliver messages. Its methods are safe for
// concurrent use.
type Evacuator struct {
	deps Deps // immutable

	failing, active                             atomic.Bool
	invitations, closed, rejected, applications atomic.Uint64

	mu     sync.Mutex
	rules  home.Evacuation[*actors.Conn] // guarded by mu
	survey home.Survey                   // guarded by mu
}

// New returns an Evacuator. It is idle until Run is called.
func New(d Deps) *Evacuator { return &Evacuator{deps: d} }

// Run monitors the node and evacuates it when necessary, until ctx is done.
func (e *Evacuator) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { e.surveyLoop(ctx) })
	loops.Go(func() { e.relayLoop(ctx) })
	e.stepLoop(ctx)
}

// Active reports whether an evacuation is in progress.
func (e *Evacuator) Active() bool { return e.active.Load() }

// Stats returns the counters.
func (e *Evacuator) Stats() Stats {
	return Stats{e.Active(), e.invitations.Load(), e.closed.Load(), e.rejected.Load(), e.applications.Load()}
}

// RejectsResume implements actors.Deps.RejectsResume.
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

const (
	// recoveryWait is how long a node that is likely to recover keeps its clients. Moving them would cost the
	// cluster much more than the recovery does, and would prolong an overload.
	recoveryWait = time.Minute
	// maxRecoveryWait limits the total wait, which is extended while many nodes are overloaded. Without the
	// extension, they would all move their clients to the few healthy nodes at once.
	maxRecoveryWait = 5 * time.Minute
)

func (e *Evacuator) stepLoop(ctx context.Context) {
	deliveredAt := time.Now()
	waitingSince := deliveredAt
	for range ticks.Each(ctx, home.EvacuationStep) {
		now, delivers := time.Now(), e.deps.Delivers()
		if delivers {
			deliveredAt = now
		}
		if delivers || e.deps.IsOverloadShared() {
			waitingSince = now
		}
		mayWait := now.Sub(waitingSince) < recoveryWait && now.Sub(deliveredAt) < maxRecoveryWait
		keepsClients := mayWait && !e.Active()
		e.step(delivers || keepsClients && e.deps.Recovers())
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
		e.deps.Log.Info("evacuation started: this node cannot deliver messages and is moving its clients to other nodes", "node", e.deps.Self,
			"connections", len(e.deps.Conns()), "other_node_ready", outlook == home.BetterNode)
	case was && !active:
		e.deps.Log.Info("evacuation ended", "node", e.deps.Self, "delivers", delivers)
	}
	MoveClients(plan, e.deps.Within())
	e.invitations.Add(uint64(len(plan.Invite)))
	e.closed.Add(uint64(len(plan.Close)))
	if plan.ReleaseApplications {
		e.releaseApplications()
	}
}

// MoveClients carries out an evacuation plan. Each listed client is either asked to move to
// another node or disconnected.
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
		e.deps.Log.Warn("cannot close backend NATS connections", "node", e.deps.Self, "err", err)
	}
	if released > 0 {
		e.applications.Add(uint64(released))
		e.deps.Log.Info("closed backend NATS connections so that they fail over to another node", "node", e.deps.Self, "connections", released)
	}
}
