package history

import (
	"context"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
)

// electedPrefix precedes the stream's name in the subject on which NATS announces a new leader.
const electedPrefix = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED."

// A term lasts until a stream is known to have a new leader. NATS does not respond to every request that arrives
// during an election, so a request of an earlier term would delay its caller until it times out.
type term struct {
	mu    sync.Mutex
	ended context.Context // guarded by mu; nil until the term is used
	end   context.CancelFunc
}

func (t *term) current() context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended == nil {
		t.ended, t.end = context.WithCancel(context.Background())
	}
	return t.ended
}

func (t *term) advance() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended != nil {
		t.end()
		t.ended = nil
	}
}

// ReportNewLeaders repeats the requests of AskLeader that are in progress.
func (h *History) ReportNewLeaders() {
	for _, s := range h.allWithTenants() {
		s.term.advance()
	}
}

// watchElections subscribes to the announcements of embedded servers. The permissions for external NATS do not
// include them.
func (h *History) watchElections() error {
	if !h.Reader.IsEmbedded() {
		return nil
	}
	_, err := h.Link.Connection.Subscribe(electedPrefix+"*", func(m *nats.Msg) {
		name := strings.TrimPrefix(m.Subject, electedPrefix)
		for _, s := range h.allWithTenants() {
			if s.Name == name {
				s.term.advance()
				s.wake()
				h.Reader.ReportLoss()
				h.node.OnElection(s)
			}
		}
	})
	return err
}

// AskLeader calls ask, which must be safe to repeat. If new leaders are reported meanwhile, it cancels and repeats the call.
func (s *Stream) AskLeader(ctx context.Context, ask func(context.Context) error) error {
	for {
		attempt, cancel := context.WithCancel(ctx)
		stop := context.AfterFunc(s.term.current(), cancel)
		err := ask(attempt)
		isCurrent := stop()
		if cancel(); err == nil || isCurrent || ctx.Err() != nil {
			return err
		}
	}
}
