package fabric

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
	errNoBacklog   = errors.New("the previous process did not buffer them")
	errNoStandIn   = errors.New("no other node was able to buffer them")
	errOverflow    = errors.New("they did not fit into the buffer")
	errInterrupted = errors.New("a NATS connection failed or was overloaded")
	errNotRestored = errors.New("the subscriptions were not restored in time")
)

// A replay is the paused node's side of a backlog. The old process notes which messages it still delivers
// after the recording has begun. The new process delays its live messages until it has delivered the backlog.
type replay struct {
	isActive      atomic.Bool // plan or live is set
	holdsBackends atomic.Bool // see AdmitBackends

	mu   sync.Mutex
	plan *pausev1.Replay // set in the old process by StartBacklog; guarded by mu
	live *backlog        // set in the new process until ReplayBacklog ends; guarded by mu

	recipients fingerprints // like recording.subjects, and set during ReplayBacklog; guarded by mu
}

func (f *Fabric) initBacklogs() {
	f.standIn.recordings = make(map[string]*recording)
	if f.cfg.Replay != nil {
		f.replay.live = newBacklog()
		f.replay.isActive.Store(true)
		f.replay.holdsBackends.Store(true)
	}
}

// intercept reports whether a publication without history or a direct message must not be delivered now.
func (f *Fabric) intercept(m *nats.Msg, kind bus.Kind, tenant, name string) bool {
	r := &f.replay
	if !r.isActive.Load() || isForArbiter(m) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.live != nil:
		if r.live.add(tenant, m) && kind != bus.KindFire && bus.IsInbox(m.Reply) {
			if n := r.recipients[f.hashSubject(m.Subject, kind, tenant, name)]; n > 0 { // the replay can take longer than GoneDelay
				f.respond(m.Reply, responseDelivered(n))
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

// StartBacklog has another node buffer the messages for this node until its next process calls ReplayBacklog.
// It must be called before Close, when the node's subscriptions and sessions no longer change. Each element of
// the list names one session and its user, if any. After an error, the next process reports a loss.
func (f *Fabric) StartBacklog(ctx context.Context, list func() []Direct) (err error) {
	r := &f.replay
	var sessions []Direct
	if !f.isAlone() {
		sessions = list()
	}
	plan := &pausev1.Replay{Process: f.nonce, Unneeded: len(sessions) == 0}
	r.mu.Lock()
	r.plan = plan
	r.mu.Unlock()
	if !plan.Unneeded {
		plan.StandIn, err = f.findStandIn(ctx, &pausev1.BacklogRequest{Process: f.nonce, Subjects: f.backlogSubjects(sessions)})
	}
	if plan.StandIn != "" {
		err = f.syncLanes(ctx) // this process must deliver what was published before the recording
	}
	plan.Incomplete = err != nil
	return err
}

// isAlone reports whether nothing can be published while this node is not running.
func (f *Fabric) isAlone() bool {
	return serverOf(f) != nil && len(serverOf(f).Routes()) == 0 && (f.cfg.Members == nil || len(f.cfg.Members()) == 0)
}

// backlogSubjects returns the hashes of the subjects that a stand-in must record.
func (f *Fabric) backlogSubjects(sessions []Direct) (hashes []uint64) {
	add := func(subject string) { hashes = append(hashes, shortHash([]byte(subject))) }
	for _, n := range f.lanes {
		for _, subject := range n.Subjects() {
			if strings.HasPrefix(subject, f.subjects.Fire) {
				add(subject)
			}
		}
	}
	for _, s := range sessions {
		if add(f.subjects.Session + s.Tenant + "." + s.Session); s.User != "" {
			add(f.subjects.User + s.Tenant + "." + names.EscapeUser(s.User))
		}
	}
	return hashes
}

// findStandIn starts the recording on a random node other than a client. It returns neither a node nor an error
// if there is no such node.
func (f *Fabric) findStandIn(ctx context.Context, q *pausev1.BacklogRequest) (node string, failures error) {
	cluster := f.cores.cluster.Load()
	if cluster == nil || !f.isExternal() && !f.cfg.isClustered() {
		return "", nil
	}
	var preferred, others []string
	for node, core := range f.peers.state.Load().Cores {
		if core.Accepting && !core.TurnsAway {
			preferred = append(preferred, node)
		} else {
			others = append(others, node)
		}
	}
	f.replay.isActive.Store(true)
	for _, node := range append(preferred, others...) {
		_, err := recordCall.Call(ctx, (*cluster).CallPeer, node, q)
		if err == nil {
			return node, nil
		}
		if !errors.Is(err, nodecall.ErrNotServed) { // a starting node does not serve the call yet
			failures = errors.Join(failures, fmt.Errorf("node %s: %w", node, err))
		}
	}
	f.replay.isActive.Store(false)
	return "", failures
}

// ExportReplay returns the state for Config.Replay, or nil if StartBacklog has not been called. It must be called after Close.
func (f *Fabric) ExportReplay() *pausev1.Replay {
	if plan := f.replay.plan; plan != nil && f.TakeLosses() != nil {
		plan.Incomplete = true
	}
	return f.replay.plan
}

// ReplayBacklog delivers the publications without history and the direct messages of the pause, followed by those that
// have arrived since Open. The sessions are as for StartBacklog.
// isRestored states whether the Receiver has restored all subscriptions of the previous process.
//
// An error explains why messages may be missing. If a failure or an overflow has caused that, TakeLosses reports it too.
func (f *Fabric) ReplayBacklog(ctx context.Context, sessions []Direct, isRestored bool) error {
	plan := f.cfg.Replay
	if plan == nil {
		return errNoBacklog
	}
	recipients := countHashes(f.backlogSubjects(sessions))
	f.replay.mu.Lock()
	f.replay.recipients = recipients
	f.replay.mu.Unlock()
	recorded, failure := f.fetchBacklog(ctx, plan)
	f.live.skip(recorded.GetMessages())
	live := f.releaseLive(ctx, f.deliverBacklog(ctx, recorded, plan.Delivered))
	plan.Delivered = nil // releases the memory
	overflowed := slices.AppendSeq(recorded.GetOverflowed(), maps.Keys(live.overflowed))
	for _, subject := range overflowed {
		f.peers.recordDrop(subject)
	}
	switch {
	case failure != nil:
	case !isRestored:
		failure = errNotRestored
	case plan.Incomplete || recorded.GetIncomplete() || live.isAbandoned():
		failure = errInterrupted
	case len(overflowed) > 0:
		return errOverflow
	case recorded.GetAtRisk():
		return errInterrupted
	case recorded == nil && !plan.Unneeded:
		return errNoStandIn
	default:
		return nil
	}
	f.peers.recordDropOfAll()
	return failure
}

// fetchBacklog ends the recording, if there is one. Afterward, the live copies of its messages are in replay.live.
func (f *Fabric) fetchBacklog(ctx context.Context, plan *pausev1.Replay) (*pausev1.Backlog, error) {
	if plan.StandIn == "" {
		return nil, nil
	}
	cluster := f.cores.cluster.Load()
	if cluster == nil {
		return nil, errDetached
	}
	unsynced := f.syncLanes(ctx) // all servers must know this node's subscriptions before the recording ends
	recorded, err := collectCall.Call(ctx, (*cluster).CallPeer, plan.StandIn, &pausev1.BacklogRequest{Process: plan.Process})
	if err != nil {
		return nil, fmt.Errorf("cannot fetch them from node %s: %w", plan.StandIn, err)
	}
	return recorded, cmp.Or(unsynced, f.flushLanes(ctx))
}

// deliverBacklog delivers the recorded messages that the old process has not delivered, and returns their fingerprints.
func (f *Fabric) deliverBacklog(ctx context.Context, recorded *pausev1.Backlog, delivered []uint64) (replayed fingerprints) {
	earlier, replayed := countHashes(delivered), fingerprints{}
	pace := rate.NewLimiter(replayRate, replayBurst)
	for _, encoded := range recorded.GetMessages() {
		m := decodeMessage(encoded)
		id := fingerprint(m)
		if earlier.take(id) {
			continue
		}
		replayed[id]++
		awaitTurn(ctx, pace, m)
		kind, tenant, name := f.subjects.Parse(m.Subject)
		if kind != bus.KindFire {
			m.Reply = "" // the stand-in has responded
		}
		f.deliverMessage(m, kind, tenant, name, 0)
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
func (f *Fabric) releaseLive(ctx context.Context, replayed fingerprints) *backlog {
	r, pace := &f.replay, rate.NewLimiter(replayRate, replayBurst)
	r.mu.Lock()
	defer r.mu.Unlock()
	live := r.live
	for i, paced := 0, len(live.messages); i < len(live.messages); i++ {
		m := live.messages[i]
		if replayed.take(fingerprint(m)) {
			continue
		}
		if i < paced { // the lanes wait for the later ones, so that the loop ends
			r.mu.Unlock()
			awaitTurn(ctx, pace, m)
			r.mu.Lock()
		}
		kind, tenant, name := f.subjects.Parse(m.Subject)
		f.deliverMessage(m, kind, tenant, name, 0)
	}
	r.live, r.recipients = nil, nil
	r.isActive.Store(false)
	return live
}

// AdmitBackends lets backends log in to the embedded server after an upgrade. They send what they have buffered
// as soon as they reconnect, so the subscriptions must have been restored, and Config.Forward must be up to date.
func (f *Fabric) AdmitBackends(ctx context.Context) {
	if f.replay.holdsBackends.Load() {
		f.refreshForwarding(ctx)
		f.replay.holdsBackends.Store(false)
		f.peers.observe()
	}
}
