package hooks

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"hawser/actors/ports"
	"hawser/edge/backend/outbound"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
)

var _ ports.Decider = (*Client)(nil)

// Recorder records metrics for hook requests. Package edge/observe/metrics implements it.
type Recorder interface {
	// HookCompleted records a completed request that was not served from the cache.
	HookCompleted(hook string, o Outcome, took time.Duration)
	// HookCacheHit records a request that was served from the cache.
	HookCacheHit(hook string)
	// HookFailed is called after HookCompleted if the request failed. The approved
	// parameter is true if the request was approved anyway because of an outage.
	HookFailed(reason Reason, approved bool)
}

// Outcome describes how a hook request ended.
type Outcome string

// Possible outcomes. The values are used as metric labels.
const (
	Allowed Outcome = "allowed"
	Refused Outcome = "refused"
	Failed  Outcome = "failed"
)

// Outcomes lists all outcomes, so that their metrics can be created in advance.
var Outcomes = [...]Outcome{Allowed, Refused, Failed}

// Names lists the names of all hooks. The names are used as metric labels.
var Names = [...]string{"connect", "refresh", "subscribe", "publish", "rpc", "message"}

// Client sends hook requests to the backend. It is safe for concurrent use.
type Client struct {
	// Immutable after New.
	cfg       Config
	caller    caller
	transport *outbound.Transport // nil if requests are sent over NATS
	recorder  Recorder
	report    func(error)
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc

	scheduler *scheduler
	outages   *outageDetector
	cache     *cache
	health    health

	mu      sync.Mutex
	closed  bool           // whether Close has been called; guarded by mu
	running sync.WaitGroup // requests and probes in progress; see addRequest
}

// New returns a Client. The Client calls the report callback for each failure that may
// require an operator's attention.
func New(cfg Config, r Recorder, report func(error)) (*Client, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	c := &Client{cfg: cfg, recorder: r, report: report, scheduler: newScheduler(cfg.MaxInFlight, 2*cfg.Timeout)}
	var err error
	if c.caller, c.transport, err = newCaller(cfg); err != nil {
		return nil, err
	}
	c.outages = newOutageDetector(cfg, c.sendProbe)
	c.cache = newCache(c.outages.exclude)
	c.cache.maxBytes = cmp.Or(cfg.CacheBytes, c.cache.maxBytes)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// Close fails all requests in progress and rejects any later requests.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.scheduler.close()
	c.running.Wait()
	if c.transport != nil {
		c.transport.Close()
	}
}

// Timeout returns Config.Timeout.
func (c *Client) Timeout() time.Duration { return c.cfg.Timeout }

// RecentFailure returns a recent failure if any hook is currently failing, and nil otherwise.
func (c *Client) RecentFailure(now time.Time) error { return c.health.recentFailure(now) }

// Connect implements ports.Decider.
func (c *Client) Connect(l ports.LoginRequest, done func(ports.Identity, error)) {
	token := l.Identity
	// Without a token, only the backend can identify the client, so the request must not be
	// approved during an outage.
	r := &request{
		hook:      "connect",
		trace:     l.Trace,
		tenant:    l.Tenant,
		requester: requester{tenant: l.Tenant, user: token.User},
		optional:  token.User != "",
		fresh:     l.Renewal,
	}
	r.isRaw = l.Raw != nil
	if token.User == "" {
		r.requester = requesterAt(l.Remote)
	}
	r.message = LoginMessage(l, c.cfg.Headers)
	if l.Refresh {
		r.hook = "refresh"
	}
	r.done = func(d decision, err error) {
		switch {
		case err != nil:
			done(ports.Identity{}, err)
		case d == nil:
			done(token, nil)
		default:
			done(c.mergeIdentity(d.(*appv1.ConnectDecision), token), nil)
		}
	}
	c.submit(r)
}

// Decide implements ports.Decider.
func (c *Client) Decide(q ports.DecisionRequest, done func(data []byte, err error)) {
	r := &request{
		trace:     q.Trace,
		tenant:    q.Tenant,
		requester: requester{tenant: q.Tenant, user: q.User},
		session:   q.Session,
		optional:  !q.Required,
	}
	r.hook, r.message = "publish", CommandMessage(q, c.privateClaims(q.Session))
	if q.Subscribe {
		r.hook = "subscribe"
	}
	r.done = func(d decision, err error) {
		publish, _ := d.(*appv1.PublishDecision)
		done(publish.GetData(), err)
	}
	c.submit(r)
}

// Call sends a client's RPC to the rpc hook if the method matches Config.Methods, and
// reports whether the RPC was sent. It does not block. If Call returns true, call.Respond
// is called exactly once.
func (c *Client) Call(call ports.Call) bool {
	if !slices.ContainsFunc(c.cfg.Methods, func(pattern string) bool { return names.Match(pattern, call.Method) }) {
		return false
	}
	c.sendRPC(call)
	return true
}

func (c *Client) sendRPC(call ports.Call) {
	c.submit(&request{
		hook:      "rpc",
		trace:     call.Trace,
		tenant:    call.Tenant,
		requester: requester{tenant: call.Tenant, user: call.User},
		session:   call.Session,
		message:   RPCMessage(call, c.privateClaims(call.Session)),
		done: func(d decision, err error) {
			answer, _ := d.(*appv1.RpcAnswer)
			call.Respond(ports.Response{Data: answer.GetData(), Err: err})
		},
	})
}

func (c *Client) privateClaims(session string) []byte {
	if c.cfg.Claims == nil {
		return nil
	}
	return c.cfg.Claims(session)
}

// Invalidate removes the cached decisions for a user or a session. If user is "" and the
// session is not known to be anonymous, Invalidate removes all of the tenant's cached
// approvals.
func (c *Client) Invalidate(tenant, user, session string) { c.cache.invalidate(tenant, user, session) }
