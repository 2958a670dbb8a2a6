package unnumbered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"golang.org/x/time/rate"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/nodecall"
	"hawser/proto/names"
	pausev1 "hawser/proto/support/pause/v1"
)

// maxDelivered limits the fingerprints that the old process passes on. It stops delivering at this
// limit, and leaves the remaining messages to the replay.
const maxDelivered = 1 << 20

// A replay is paced, in bytes per second, because a single burst could fill the outboxes of healthy clients.
const replayRate, replayBurst = 16 << 20, 64 << 10

// The reasons why a replay can be incomplete.
var (
	ErrNoStandIn   = errors.New("no other node was able to buffer them")
	ErrOverflow    = errors.New("they did not fit into the buffer")
	ErrInterrupted = errors.New("a NATS connection failed or was overloaded")
)

// A Replay is the paused node's side of a backlog. The old process notes which messages it still delivers
// after the recording has begun. The new process delays its live messages until it has delivered the backlog.
type Replay struct {
	Node // immutable

	isActive     atomic.Bool // plan or delayed is set
	isSupplement atomic.Bool // the node fetches the numbered messages, so the Replay ignores them

	mu         sync.Mutex
	plan       *pausev1.Replay // set in the old process by Start; guarded by mu
	delayed    *backlog        // set in the new process from Delay until Finish ends; guarded by mu
	recipients fingerprints    // like recording.subjects, and set during Finish; guarded by mu
}

// Delay makes a new process delay its live messages until Finish. It must be called before the NATS connections are opened.
func (r *Replay) Delay(plan *pausev1.Replay) {
	r.isSupplement.Store(len(plan.Lanes) > 0)
	r.delayed = newBacklog()
	r.isActive.Store(true)
}

// IsActive reports whether a stand-in is recording for this node, or the node has yet to deliver its backlog.
func (r *Replay) IsActive() bool { return r.isActive.Load() }

// Intercept reports whether a publication without history or a direct message must not be delivered now.
func (r *Replay) Intercept(m *nats.Msg, kind bus.Kind, tenant, name string) bool {
	if !r.isActive.Load() || live.IsForArbiter(m) || r.ignores(m) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.delayed != nil:
		if r.delayed.add(tenant, m) && kind != bus.KindFire && r.Live.IsRequest(m) {
			if n := r.recipients[hashSubject(&r.Endpoint.Subjects, m.Subject, kind, tenant, name)]; n > 0 {
				// The replay can take longer than GoneDelay.
				r.Endpoint.Respond(m.Reply, live.ResponseDelivered(n))
			}
		}
		return true
	case r.plan == nil:
	case len(r.plan.Delivered) == maxDelivered:
		return true
	default:
		r.plan.Delivered = append(r.plan.Delivered, fingerprint(m))
	}
	return false
}

func (r *Replay) ignores(m *nats.Msg) bool { return r.isSupplement.Load() && r.Live.IsNumbered(m) }

// StartSupplement is like Start for a node that will fetch the numbered messages, and knows of no others. A
// failure is therefore no loss.
func (r *Replay) StartSupplement(ctx context.Context, cluster Cluster, plan *pausev1.Replay, sessions []live.Direct) {
	r.isSupplement.Store(true)
	if len(sessions) > 0 {
		_ = r.Start(ctx, cluster, plan, sessions)
		plan.Incomplete = false
	}
}

// Start has another node record the messages for the given sessions and for this node's channels, and
// completes the plan. The cluster is nil if there can be no other node. After an error, the next process
// reports a loss.
func (r *Replay) Start(ctx context.Context, cluster Cluster, plan *pausev1.Replay, sessions []live.Direct) (err error) {
	r.mu.Lock()
	r.plan = plan
	r.mu.Unlock()
	if cluster != nil {
		plan.StandIn, err = r.findStandIn(ctx, cluster, &pausev1.BacklogRequest{
			Process:  plan.Process,
			Subjects: r.backlogSubjects(sessions),
		})
	}
	if plan.StandIn != "" {
		err = r.Endpoint.SyncLanes(ctx) // this process must deliver what was published before the recording
	}
	plan.Incomplete = err != nil
	return err
}

// backlogSubjects returns the hashes of the subjects that a stand-in must record.
func (r *Replay) backlogSubjects(sessions []live.Direct) (hashes []uint64) {
	add := func(subject string) { hashes = append(hashes, shortHash([]byte(subject))) }
	for _, n := range r.Endpoint.Lanes {
		for _, subject := range n.Subjects() {
			if strings.HasPrefix(subject, r.Endpoint.Subjects.Fire) {
				add(subject)
			}
		}
	}
	for _, s := range sessions {
		add(r.Endpoint.Subjects.Session + s.Tenant + "." + s.Session)
		if s.User != "" {
			add(r.Endpoint.Subjects.User + s.Tenant + "." + names.EscapeUser(s.User))
		}
	}
	return hashes
}

// findStandIn starts the recording on a random node other than a client node. It returns neither a node nor an error
// if there is no such node.
func (r *Replay) findStandIn(
	ctx context.Context,
	cluster Cluster,
	q *pausev1.BacklogRequest,
) (node string, failures error) {
	var preferred, others []string
	for node, core := range r.Peers.State().Cores {
		if core.Accepting && !core.TurnsAway {
			preferred = append(preferred, node)
		} else {
			others = append(others, node)
		}
	}
	r.isActive.Store(true)
	for _, node := range append(preferred, others...) {
		_, err := recordCall.Call(ctx, cluster.CallPeer, node, q)
		if err == nil {
			return node, nil
		}
		if !errors.Is(err, nodecall.ErrNotServed) { // a starting node does not serve the call yet
			failures = errors.Join(failures, fmt.Errorf("node %s: %w", node, err))
		}
	}
	r.isActive.Store(false)
	return "", failures
}

// Finish delivers the messages of the pause, followed by those that have arrived since Delay. An error explains why
// messages may be missing. If a failure or an overflow has caused that, the loss has been recorded.
func (r *Replay) Finish(ctx context.Context, cluster Cluster, plan *pausev1.Replay, sessions []live.Direct) error {
	recipients := countHashes(r.backlogSubjects(sessions))
	r.mu.Lock()
	r.recipients = recipients
	r.mu.Unlock()
	recorded, failure := r.fetchBacklog(ctx, cluster, plan)
	if !r.isSupplement.Load() {
		r.Live.Skip(recorded.GetMessages())
	}
	delayed := r.releaseLive(ctx, r.deliverBacklog(ctx, recorded, plan.Delivered))
	plan.Delivered = nil // releases the memory
	overflowed := slices.AppendSeq(recorded.GetOverflowed(), maps.Keys(delayed.overflowed))
	if r.isSupplement.Load() {
		isComplete := failure == nil && len(overflowed) == 0 && !recorded.GetIncomplete() && !delayed.isAbandoned()
		return r.finishSupplement(isComplete, failure)
	}
	for _, subject := range overflowed {
		r.Live.RecordLoss(subject)
	}
	switch {
	case failure != nil:
	case recorded.GetIncomplete() || delayed.isAbandoned():
		failure = ErrInterrupted
	case len(overflowed) > 0:
		return ErrOverflow
	case recorded.GetAtRisk():
		return ErrInterrupted
	case recorded == nil && !plan.Unneeded:
		return ErrNoStandIn
	default:
		return nil
	}
	r.Live.RecordLossOfAll()
	return failure
}

// finishSupplement reports an incomplete recording only if a backend has begun to publish directly.
func (r *Replay) finishSupplement(isComplete bool, failure error) error {
	if isComplete {
		return nil
	}
	r.Live.RecordUnnumberedLoss()
	if !r.Live.HasUnnumbered() {
		return nil
	}
	return cmp.Or(failure, ErrInterrupted)
}

// fetchBacklog ends the recording, if there is one. Afterward, the live copies of its messages are in r.delayed.
func (r *Replay) fetchBacklog(ctx context.Context, cluster Cluster, plan *pausev1.Replay) (*pausev1.Backlog, error) {
	if plan.StandIn == "" {
		return nil, nil
	}
	if cluster == nil {
		return nil, ErrInterrupted
	}
	unsynced := r.Endpoint.SyncLanes(ctx) // all servers must know this node's subscriptions before the recording ends
	recorded, err := collectCall.Call(ctx, cluster.CallPeer, plan.StandIn,
		&pausev1.BacklogRequest{Process: plan.Process})
	if err != nil {
		return nil, fmt.Errorf("cannot fetch them from node %s: %w", plan.StandIn, err)
	}
	return recorded, cmp.Or(unsynced, r.Endpoint.FlushLanes(ctx))
}

// deliverBacklog delivers the recorded messages that the old process has not delivered, and returns their fingerprints.
func (r *Replay) deliverBacklog(
	ctx context.Context,
	recorded *pausev1.Backlog,
	delivered []uint64,
) (replayed fingerprints) {
	earlier, replayed := countHashes(delivered), fingerprints{}
	pace := rate.NewLimiter(replayRate, replayBurst)
	for _, encoded := range recorded.GetMessages() {
		m := bus.DecodeMessage(encoded)
		id := fingerprint(m)
		if r.ignores(m) || earlier.take(id) {
			continue
		}
		r.Live.NoteSource(m)
		replayed[id]++
		awaitTurn(ctx, pace, m)
		kind, tenant, name := r.Endpoint.Subjects.Parse(m.Subject)
		if kind != bus.KindFire {
			m.Reply = "" // the stand-in has responded
		}
		r.Live.Deliver(m, kind, tenant, name, 0)
	}
	return replayed
}

// awaitTurn paces a replay until ctx is done.
func awaitTurn(ctx context.Context, pace *rate.Limiter, m *nats.Msg) {
	for left := len(m.Data); left > 0; left -= replayBurst {
		_ = pace.WaitN(ctx, min(left, replayBurst))
	}
}

// releaseLive delivers the delayed live messages that have not been replayed, and returns them all.
func (r *Replay) releaseLive(ctx context.Context, replayed fingerprints) *backlog {
	pace := rate.NewLimiter(replayRate, replayBurst)
	r.mu.Lock()
	defer r.mu.Unlock()
	delayed := r.delayed
	for i, paced := 0, len(delayed.messages); i < len(delayed.messages); i++ {
		m := delayed.messages[i]
		if replayed.take(fingerprint(m)) {
			continue
		}
		if i < paced { // the lanes wait for the later ones, so that the loop ends
			r.mu.Unlock()
			awaitTurn(ctx, pace, m)
			r.mu.Lock()
		}
		kind, tenant, name := r.Endpoint.Subjects.Parse(m.Subject)
		r.Live.Deliver(m, kind, tenant, name, 0)
	}
	r.delayed, r.recipients = nil, nil
	r.isActive.Store(false)
	return delayed
}
