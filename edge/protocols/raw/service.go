package raw

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/protocols"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/proto/support/fair"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/status"
	"hawser/proto/support/steady"
	"hawser/proto/support/ticks"
)

const (
	// closeWait is how long Close waits for the last messages of connections that have ended.
	closeWait = 500 * time.Millisecond
)

var tenantShare = fair.Share{Num: 1, Den: 2, Min: maxWaitingBytes}

var (
	errNoHook = status.Temporary(status.Unavailable,
		"a raw path needs a backend, but neither the path nor the tenant has hooks, and hooks.url is not set")
	errSubprotocol = status.Temporary(status.Unavailable,
		"the application chose a subprotocol that the client has not offered or the path does not list")
)

// Backend calls the hooks of all tenants. See hooks.Client.Message.
type Backend interface {
	HasMessageHook(tenant, path string) bool
	Message(m *appv1.MessageHook, done func(*appv1.MessageAnswer, error))
}

// Logins is implemented by actors.System.
type Logins interface {
	Approve(tenant string, h ports.Handshake, done func(*session.Approval, error))
}

// Service serves the raw paths of a node. It is safe for concurrent use.
type Service struct {
	// Immutable after Attach.
	backend Backend
	logins  Logins
	log     *slog.Logger
	ctx     context.Context // canceled by Close, with mu held
	cancel  context.CancelFunc

	paths                                    atomic.Pointer[Paths]
	waiting, paused, ended                   atomic.Int64 // messages, full queues, and queues without a socket
	handled, retries, discarded, autoReplies atomic.Uint64
	warnedAt                                 atomic.Int64 // from steady.Nanos

	mu      sync.Mutex
	memory  fair.Counter[string] // guarded by mu; by tenant
	running sync.WaitGroup
}

var _ protocols.RawPaths = (*Service)(nil)

// New returns a Service. Attach must be called before the first client connects.
func New(b Backend, paths Paths, log *slog.Logger) *Service {
	s := &Service{backend: b, log: log, memory: fair.Counter[string]{Capacity: memlimit.RawMessages.Bytes()}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.SetPaths(paths)
	return s
}

// Dialects returns the dialects that the actor system needs.
func (s *Service) Dialects() []ports.Dialect {
	return []ports.Dialect{&dialect{s, Text}, &dialect{s, Binary}}
}

// Attach supplies the actor system.
func (s *Service) Attach(l Logins) { s.logins = l }

// SetPaths replaces the paths. Open connections use them after their next review.
func (s *Service) SetPaths(paths Paths) { s.paths.Store(&paths) }

// Match implements protocols.RawPaths.
func (s *Service) Match(path string) (_ codec.Protocol, subprotocols []string, ok bool) {
	p := s.paths.Load().Find(path)
	return p.Protocol, p.Subprotocols, p.Protocol != 0
}

// Approve implements protocols.RawPaths.
func (s *Service) Approve(tenant string, h ports.Handshake, done func(*session.Approval, error)) {
	if !s.backend.HasMessageHook(tenant, h.Path) {
		done(nil, errNoHook)
		return
	}
	offered := h.Raw.Subprotocols
	s.logins.Approve(tenant, h, func(a *session.Approval, err error) {
		switch {
		case err != nil:
		case a.Identity.Subprotocol == "" && len(offered) > 0:
			a.Identity.Subprotocol = offered[0]
		case a.Identity.Subprotocol != "" && !slices.Contains(offered, a.Identity.Subprotocol):
			err = errSubprotocol
		}
		done(a, err)
	})
}

// Close stops all calls. The messages of open connections stay in their queues for a handover.
func (s *Service) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	_ = ticks.Await(ctx, closeWait/100, func() bool { return s.ended.Load() == 0 }) // the backend may be down
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
	return nil
}

// countDiscarded counts messages that the backend will never receive, and warns at most once a minute.
// It cannot use a conditions.Log, which stops warning when the node shuts down.
func (s *Service) countDiscarded(tenant string, n int) {
	s.discarded.Add(uint64(n))
	last, now := s.warnedAt.Load(), steady.Nanos(time.Now())
	isWarningDue := n > 0 && time.Duration(now-last) >= time.Minute
	if !isWarningDue {
		return
	}
	if s.warnedAt.CompareAndSwap(last, now) {
		s.log.Warn("discarding messages of a closed raw connection that the backend has not accepted",
			"tenant", tenant, "messages", n)
	}
}

// spawn runs f on a new goroutine, unless the service has been closed.
func (s *Service) spawn(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(f)
	}
}

// charge adds to a tenant's waiting messages, and reports whether the tenant is within its share.
func (s *Service) charge(tenant string, messages, bytes int) bool {
	s.waiting.Add(int64(messages))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory.Add(bytes, tenant)
	return tenantShare.Admits(s.memory.Held(tenant), s.memory.Free(), 0)
}

// Stats holds the metrics of the raw paths.
type Stats struct {
	// Number of messages from raw connections that the backend has handled.
	Handled uint64 `metric:"hawser_edge_raw_messages_total"`
	// Number of messages from raw connections that matched auto_replies and did not go to the backend.
	AutoReplies uint64 `metric:"hawser_edge_raw_auto_replies_total"`
	// Number of calls to the message hook that failed and were scheduled again.
	Retries uint64 `metric:"hawser_edge_raw_retries_total"`
	// Number of messages from raw connections that were discarded because the connection closed
	// before the backend had handled them.
	Discarded uint64 `metric:"hawser_edge_raw_discarded_messages_total"`
	// Number of messages from raw connections that are waiting for the backend or for a rate limit.
	Waiting int `metric:"hawser_edge_raw_waiting_messages"`
	// Memory that the waiting messages of raw connections use, in bytes.
	WaitingBytes int `metric:"hawser_edge_raw_waiting_bytes"`
	// Number of raw connections that the node does not read because too many messages are waiting.
	Paused int `metric:"hawser_edge_raw_paused_connections"`
}

// Stats returns the current metrics.
func (s *Service) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{
		Handled:      s.handled.Load(),
		AutoReplies:  s.autoReplies.Load(),
		Retries:      s.retries.Load(),
		Discarded:    s.discarded.Load(),
		Waiting:      int(s.waiting.Load()),
		WaitingBytes: s.memory.Used(),
		Paused:       int(s.paused.Load()),
	}
}
