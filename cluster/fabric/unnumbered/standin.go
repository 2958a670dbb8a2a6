package unnumbered

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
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
	// ErrNoRecording is the response of a node that has no recording for the caller.
	ErrNoRecording = errors.New("the node has restarted, or the pause has lasted too long")
)

// A StandIn records the backlogs of other nodes while they are being upgraded.
type StandIn struct {
	// Immutable after NewStandIn.
	Node
	ctx context.Context

	Recorded, Dropped atomic.Uint64  // messages
	loops             sync.WaitGroup // tracks recordLoop

	mu         sync.Mutex
	recordings map[string]*recording // by the paused process; guarded by mu
}

// NewStandIn returns a StandIn whose recordings end with ctx.
func NewStandIn(ctx context.Context, node Node) *StandIn {
	return &StandIn{Node: node, ctx: ctx, recordings: make(map[string]*recording)}
}

// A recording fills the backlog of one paused node.
type recording struct {
	// Immutable after startRecording.
	subjects fingerprints   // the number of sessions or subscriptions, by the hash of their subject
	in       chan *nats.Msg // bus.FlushMessage completes the recording; never closed
	cancel   context.CancelFunc
	done     chan struct{} // closed when recordLoop has ended

	repeats *Repeats
	result  *pausev1.Backlog // valid after done is closed; nil unless the recording was completed
}

// Serve lets other nodes use this node as their stand-in.
func (s *StandIn) Serve(cluster Cluster) {
	cluster.HandleCallsFrom(recordCall.Name, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return recordCall.Serve(data, func(q *pausev1.BacklogRequest) (*pausev1.Backlog, error) {
			return nil, s.record(ctx, q)
		})
	})
	cluster.HandleCallsFrom(collectCall.Name, func(ctx context.Context, _ string, data []byte) ([]byte, error) {
		return collectCall.Serve(data, func(q *pausev1.BacklogRequest) (*pausev1.Backlog, error) {
			return s.collect(ctx, q)
		})
	})
}

// record starts a recording, and waits until it receives the messages of all servers.
func (s *StandIn) record(ctx context.Context, q *pausev1.BacklogRequest) error {
	// Wait for the messages in transit, so that they are not recorded. The pausing node may have delivered
	// them before it started to track its deliveries, and the replay would then duplicate them.
	if err := s.Endpoint.Barrier.Pass(ctx, s.Endpoint.Lanes[0].Link); err != nil {
		return err
	}
	r, err := s.startRecording(q)
	if err != nil {
		return err
	}
	if err = s.Endpoint.Sync(ctx, s.Endpoint.Lanes[0].Link); err != nil {
		r.cancel()
	}
	return err
}

func (s *StandIn) startRecording(q *pausev1.BacklogRequest) (*recording, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ctx.Err() != nil:
		return nil, status.ErrStopping
	case len(s.recordings) >= maxRecordings || s.recordings[q.GetProcess()] != nil:
		return nil, errTooManyRecordings
	}
	r := &recording{
		subjects: countHashes(q.GetSubjects()),
		in:       make(chan *nats.Msg, cap(s.Endpoint.Lanes[0].In)),
		done:     make(chan struct{}),
		repeats:  NewRepeats(s.Node),
	}
	var subs []*nats.Subscription
	for _, prefix := range []string{s.Endpoint.Subjects.Fire, s.Endpoint.Subjects.User, s.Endpoint.Subjects.Session} {
		sub, err := s.Endpoint.Lanes[0].Link.Connection.ChanSubscribe(prefix+">", r.in)
		if err != nil {
			return nil, err // the NATS connection is closed, which has ended the other subscriptions
		}
		subs = append(subs, sub)
	}
	var ctx context.Context
	ctx, r.cancel = context.WithTimeout(s.ctx, recordingTime)
	s.recordings[q.GetProcess()] = r
	s.loops.Go(func() {
		r.result = s.recordLoop(ctx, r, subs)
		r.cancel()
		for _, sub := range subs {
			s.Endpoint.Lanes[0].Forget(sub)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.recordings, q.GetProcess())
		close(r.done)
	})
	return r, nil
}

// recordLoop returns the backlog when it reads bus.FlushMessage, or nil when ctx is done.
func (s *StandIn) recordLoop(ctx context.Context, r *recording, subs []*nats.Subscription) *pausev1.Backlog {
	b, began, losses := newBacklog(), time.Now(), s.Peers.State().Losses
	for {
		select {
		case <-ctx.Done():
			return nil
		case m := <-r.in:
			if m != bus.FlushMessage {
				s.recordMessage(r, b, m)
				continue
			}
		}
		s.Peers.Observe() // counts a reconnect
		result, state := b.encode(), s.Peers.State()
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
func (s *StandIn) recordMessage(r *recording, b *backlog, m *nats.Msg) {
	s.Live.RemoveForeignStamp(m)
	kind, tenant, name := s.Endpoint.Subjects.Parse(m.Subject)
	recipients := r.subjects[hashSubject(&s.Endpoint.Subjects, m.Subject, kind, tenant, name)]
	switch {
	case recipients == 0 || r.isRecorded(kind, m):
	case !b.add(tenant, m):
		s.Dropped.Add(1)
	default:
		s.Recorded.Add(1)
		if kind != bus.KindFire && s.Live.IsRequest(m) {
			s.Endpoint.Respond(m.Reply, live.ResponseDelivered(recipients))
		}
	}
}

// isRecorded reports whether m is the second copy of a message. See Repeats.
func (r *recording) isRecorded(kind bus.Kind, m *nats.Msg) bool {
	if r.repeats.stamps.IsNumbered(m.Reply) {
		return r.repeats.record(m.Reply)
	}
	return r.repeats.IsRepeat(m, kind)
}

// collect completes a recording when it has everything that was published before the call.
func (s *StandIn) collect(ctx context.Context, q *pausev1.BacklogRequest) (*pausev1.Backlog, error) {
	s.mu.Lock()
	r := s.recordings[q.GetProcess()]
	s.mu.Unlock()
	if r == nil {
		return nil, ErrNoRecording
	}
	err := s.Endpoint.Sync(ctx, s.Endpoint.Lanes[0].Link)
	select {
	case r.in <- bus.FlushMessage:
	case <-r.done:
	}
	<-r.done
	if r.result == nil {
		return nil, ErrNoRecording
	}
	return r.result, err
}

// Wait waits for the recordings to end. The context must have been canceled.
func (s *StandIn) Wait() {
	s.mu.Lock()
	clear(s.recordings) // a recording that was starting has now been added to s.loops
	s.mu.Unlock()
	s.loops.Wait()
}
