package streams

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// ElectedPrefix precedes the stream's name in the subject on which NATS announces a new leader. The permissions for
// external NATS do not include these subjects.
const ElectedPrefix = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED."

// MinLeaderless is the shortest time from the failure of a stream's leader to the election of another one.
const MinLeaderless = 100 * time.Millisecond

// Leadership identifies one term of a stream's leader.
type Leadership struct {
	server string
	since  int64 // in Unix nanoseconds; 0 if the stream has no Raft group
}

// LeadershipOf returns the term in which a leader has sent info.
func LeadershipOf(info *jetstream.StreamInfo) (l Leadership) {
	if c := info.Cluster; c != nil {
		l.server = c.Leader
		if c.LeaderSince != nil {
			l.since = c.LeaderSince.UnixNano()
		}
	}
	return l
}

// ElectedAt returns when the term began, in Unix nanoseconds, or 0 if the stream has no Raft group.
func (l Leadership) ElectedAt() int64 { return l.since }

// BeganAfter reports whether the leader is known to have been elected after the given time.
func (l Leadership) BeganAfter(t time.Time) bool { return l.since > t.UnixNano() }

// A Term lasts until a stream is known to have a new leader. NATS does not respond to every request that arrives
// during an election, so a request of an earlier term would delay its caller until it times out. The zero value
// is ready for use, and is safe for concurrent use.
type Term struct {
	mu    sync.Mutex
	ended context.Context // guarded by mu; nil until the term is used
	end   context.CancelFunc
}

// Ask calls ask, which must be safe to repeat. If the term ends meanwhile, it cancels and repeats the call.
func (t *Term) Ask(ctx context.Context, ask func(context.Context) error) error {
	for {
		attempt, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(t.current(), cancel)
		err := ask(attempt)
		isCurrent := stop()
		if cancel(); err == nil || isCurrent || ctx.Err() != nil {
			return err
		}
	}
}

// Advance begins the next term.
func (t *Term) Advance() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended != nil {
		t.end()
		t.ended = nil
	}
}

func (t *Term) current() context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended == nil {
		t.ended, t.end = context.WithCancel(context.Background())
	}
	return t.ended
}
