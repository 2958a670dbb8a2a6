package fabric

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/nodecall"
	pausev1 "hawser/proto/support/pause/v1"
)

const (
	// maxRecordings limits the number of paused nodes that one node stands in for.
	maxRecordings = 8
	// recordingTime is how long a stand-in waits for the new process. It allows for a rollback.
	recordingTime = time.Minute
)

var (
	recordCall  = nodecall.Proto[*pausev1.BacklogRequest, *pausev1.Backlog]("/backlog/record")
	collectCall = nodecall.Proto[*pausev1.BacklogRequest, *pausev1.Backlog]("/backlog/collect")

	errTooManyRecordings = errors.New("the node already stands in for too many paused nodes")
	errNoRecording       = errors.New("the node has restarted, or the pause has lasted too long")
)

// A standIn records the backlogs of other nodes while they are being upgraded.
type standIn struct {
	loops             sync.WaitGroup // tracks recordLoop
	recorded, dropped atomic.Uint64  // messages

	mu         sync.Mutex
	recordings map[string]*recording // by the paused process; guarded by mu
}

// A recording fills the backlog of one paused node.
type recording struct {
	// Immutable after startRecording.
	subjects fingerprints   // the number of sessions or subscriptions, by the hash of their subject
	in       chan *nats.Msg // flushMessage completes the recording; never closed
	cancel   context.CancelFunc
	done     chan struct{} // closed when recordLoop has ended

	repeats repeatFilter
	result  *pausev1.Backlog // valid after done is closed; nil unless the recording was completed
}

// serveBacklogs lets other nodes use this node as their stand-in.
func (f *Fabric) serveBacklogs(cluster Cluster) {
	cluster.HandleCallsFrom(recordCall.Name, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return recordCall.Serve(data, func(q *pausev1.BacklogRequest) (*pausev1.Backlog, error) { return nil, f.record(ctx, q) })
	})
	cluster.HandleCallsFrom(collectCall.Name, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return collectCall.Serve(data, func(q *pausev1.BacklogRequest) (*pausev1.Backlog, error) { return f.collect(ctx, q) })
	})
}

// record starts a recording, and waits until it receives the messages of all servers.
func (f *Fabric) record(ctx context.Context, q *pausev1.BacklogRequest) error {
	// Wait for the messages in transit, so that they are not recorded. The pausing node may have delivered
	// them before it started to track its deliveries, and the replay would then duplicate them.
	if err := f.peers.barrier.Pass(ctx, f.lanes[0].Link); err != nil {
		return err
	}
	r, err := f.startRecording(q)
	if err != nil {
		return err
	}
	if err = f.syncLink(ctx, f.lanes[0].Link); err != nil {
		r.cancel()
	}
	return err
}

func (f *Fabric) startRecording(q *pausev1.BacklogRequest) (*recording, error) {
	s := &f.standIn
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case f.ctx.Err() != nil:
		return nil, status.ErrStopping
	case len(s.recordings) >= maxRecordings || s.recordings[q.GetProcess()] != nil:
		return nil, errTooManyRecordings
	}
	r := &recording{subjects: countHashes(q.GetSubjects()), in: make(chan *nats.Msg, f.cfg.PendingMessages), done: make(chan struct{})}
	var subs []*nats.Subscription
	for _, prefix := range []string{f.subjects.Fire, f.subjects.User, f.subjects.Session} {
		sub, err := f.lanes[0].Link.Connection.ChanSubscribe(prefix+">", r.in)
		if err != nil {
			return nil, err // the link is closed, which has ended the other subscriptions
		}
		subs = append(subs, sub)
	}
	var ctx context.Context
	ctx, r.cancel = context.WithTimeout(f.ctx, recordingTime)
	s.recordings[q.GetProcess()] = r
	s.loops.Go(func() {
		r.result = f.recordLoop(ctx, r, subs)
		r.cancel()
		for _, sub := range subs {
			f.lanes[0].Forget(sub)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.recordings, q.GetProcess())
		close(r.done)
	})
	return r, nil
}

// recordLoop returns the backlog when it reads flushMessage, or nil when ctx is done.
func (f *Fabric) recordLoop(ctx context.Context, r *recording, subs []*nats.Subscription) *pausev1.Backlog {
	b, began, losses := newBacklog(), time.Now(), f.peers.state.Load().Losses
	for {
		select {
		case <-ctx.Done():
			return nil
		case m := <-r.in:
			if m != flushMessage {
				f.recordMessage(r, b, m)
				continue
			}
		}
		f.peers.observe() // counts a reconnect
		result, state := b.encode(), f.peers.state.Load()
		result.AtRisk = state.AtRiskUntil.After(began)
		result.Incomplete = result.Incomplete || state.Losses != losses
		for _, sub := range subs {
			if dropped, err := sub.Dropped(); dropped > 0 || err != nil {
				result.Incomplete = true
			}
		}
		return result
	}
}

// recordMessage adds m to the backlog if it is meant for the paused node. It confirms a direct message on that
// node's behalf, because the sender would otherwise be told that the recipient is gone.
func (f *Fabric) recordMessage(r *recording, b *backlog, m *nats.Msg) {
	kind, tenant, name := f.subjects.Parse(m.Subject)
	recipients := r.subjects[f.hashSubject(m.Subject, kind, tenant, name)]
	switch {
	case recipients == 0 || f.isRecorded(r, kind, name, m):
	case !b.add(tenant, m):
		f.standIn.dropped.Add(1)
	default:
		f.standIn.recorded.Add(1)
		if kind != bus.KindFire && bus.IsInbox(m.Reply) {
			f.respond(m.Reply, responseDelivered(recipients))
		}
	}
}

// isRecorded reports whether m is the second copy of a message. See repeatFilter.
func (f *Fabric) isRecorded(r *recording, kind bus.Kind, name string, m *nats.Msg) bool {
	if f.stamps.IsNumbered(m.Reply) {
		return r.repeats.isRepeat(m.Reply)
	}
	return f.isRepeat(&r.repeats, kind, name, m)
}

// collect completes a recording when it has everything that was published before the call.
func (f *Fabric) collect(ctx context.Context, q *pausev1.BacklogRequest) (*pausev1.Backlog, error) {
	f.standIn.mu.Lock()
	r := f.standIn.recordings[q.GetProcess()]
	f.standIn.mu.Unlock()
	if r == nil {
		return nil, errNoRecording
	}
	err := f.syncLink(ctx, f.lanes[0].Link)
	select {
	case r.in <- flushMessage:
	case <-r.done:
	}
	if <-r.done; r.result == nil {
		return nil, errNoRecording
	}
	return r.result, err
}

// wait waits for the recordings to end. The fabric's context must have been canceled.
func (s *standIn) wait() {
	s.mu.Lock()
	clear(s.recordings) // a recording that was starting has now been added to s.loops
	s.mu.Unlock()
	s.loops.Wait()
}
