package evacuate

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/cluster/health"
	"hawser/cluster/home"
	"hawser/cluster/membership"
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

	// IsLate reports whether an overload of this node or of a core node can explain a failure.
	IsLate func() bool
	// IsOverloadShared reports whether the leader has found that many nodes are late.
	IsOverloadShared func() bool
	// IsStranded reports whether this node's core node cannot deliver, and no other has accepted this node yet.
	IsStranded func() bool
	// StandsAside reports whether the node has stopped delivering because of a broken link.
	StandsAside func() bool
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

	// waiting is true while the node cannot deliver but keeps its clients, and failing once it no longer does.
	waiting, failing, active                    atomic.Bool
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

// RidesOutOverload reports whether the node is late, and keeps its clients even if it cannot deliver.
func (e *Evacuator) RidesOutOverload() bool {
	return e.deps.IsLate() && !e.failing.Load() && !e.Active()
}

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

// RefusesClient implements admission.Config.RefusesClient.
func (e *Evacuator) RefusesClient(canMove bool) bool {
	if !e.Active() {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.rules.RefusesClient(time.Now(), canMove)
}

const (
	// detectionDelay is the usual time from the start of a fault until the node stops delivering, which is
	// the timeout of its peer heartbeats. A broken link must last for linkDelay before one of its ends stands aside.
	detectionDelay, linkDelay = 3 * time.Second, 5500 * time.Millisecond
	// recoveryWait is how long a node that is likely to recover keeps its clients. Moving them would cost the
	// cluster much more than the recovery does, and would prolong an overload.
	recoveryWait = time.Minute
)

func (e *Evacuator) stepLoop(ctx context.Context) {
	waitingSince := time.Now()
	var faultAt time.Time // zero while the node delivers
	for range ticks.Each(ctx, home.EvacuationStep) {
		now, delivers := time.Now(), e.deps.Delivers()
		if delivers {
			faultAt = time.Time{}
		} else if faultAt.IsZero() {
			faultAt = e.estimateFaultStart(now)
		}
		if delivers || e.isOverloaded() && !e.isSingledOut() && !e.lastSurvey().IsCutOff {
			waitingSince = now
		}
		mayWait := now.Sub(waitingSince) < recoveryWait
		e.step(faultAt, !delivers && mayWait && !e.Active() && e.mayRecover())
	}
}

// isOverloaded reports whether an overload can explain a failure. A node that keeps up itself still depends on the
// heartbeats and the responses of late ones, and they would have to take its clients.
func (e *Evacuator) isOverloaded() bool { return e.deps.IsLate() || e.deps.IsOverloadShared() }

// isSingledOut reports whether the leader has reduced this node's weight or evicted it. The leader does neither
// because of an overload that many nodes share, in which they would all move their clients to the few others. The
// first node to be late may have lost weight before the others followed.
func (e *Evacuator) isSingledOut() bool {
	record := e.deps.View().Node(e.deps.Self)
	return record.GetHealthPermille() < health.Full && !e.deps.IsOverloadShared() || membership.HasGone(record)
}

// estimateFaultStart returns when the fault that the node has just noticed began.
func (e *Evacuator) estimateFaultStart(now time.Time) time.Time {
	if e.deps.StandsAside() {
		return now.Add(-linkDelay)
	}
	return now.Add(-detectionDelay)
}

// mayRecover reports whether a node that cannot deliver is likely to recover by itself. A client node that still
// hears its core node is not if both are in a minority, or if it cannot switch to a core node that is ready.
func (e *Evacuator) mayRecover() bool {
	survey, isLate, recovers := e.lastSurvey(), e.isOverloaded(), e.deps.Recovers()
	if isLate && recovers { // the node hears its core node, and is too slow to survey or to reach the others
		return true
	}
	isStranded := survey.Outlook == home.BetterNode && e.deps.IsStranded()
	return (isLate || recovers) && !survey.IsCutOff && !isStranded
}

func (e *Evacuator) lastSurvey() home.Survey {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.survey
}

func (e *Evacuator) step(faultAt time.Time, waits bool) {
	delivers := faultAt.IsZero()
	if waits {
		faultAt = time.Time{}
	}
	e.mu.Lock()
	e.waiting.Store(waits)
	e.failing.Store(!delivers && !waits)
	if delivers {
		e.survey = home.Survey{}
	}
	plan := e.rules.Step(time.Now(), faultAt, e.survey, e.deps.Conns)
	active, survey := e.rules.Active(), e.survey
	e.mu.Unlock()

	switch was := e.active.Swap(active); {
	case active && !was:
		e.deps.Log.Info("evacuation started: this node cannot deliver messages and is moving its clients to other nodes", "node", e.deps.Self,
			"connections", len(e.deps.Conns()), "other_node_ready", survey.Outlook == home.BetterNode,
			"cut_off", survey.IsCutOff, "late", e.deps.IsLate())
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
		if o.Conn.KeepsURL() {
			o.To = home.Target{} // the client may be unable to reach the address of a node
		}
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
