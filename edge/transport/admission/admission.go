package admission

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"hawser/edge/protocols"
	"hawser/edge/transport/turnstile"
	"hawser/proto/support/lateness"
	"hawser/proto/support/refusals"
)

// MaxHeld is the maximum number of refused sockets that are held open until their request
// arrives.
const MaxHeld = 2000

// Recorder counts refusals. Its methods must be cheap, safe for concurrent use, and
// non-blocking.
type Recorder interface {
	// Refused records a refused handshake.
	Refused(r *Refusal)
}

// Admission counts sockets and enforces the connection limits. All engines of a node share
// one Admission. Its methods are safe for concurrent use.
type Admission struct {
	// Immutable after New.
	files         int      // sockets with a descriptor number at or above this value are refused; 0 means no limit
	heldFiles     int      // the same kind of descriptor limit, but for refused sockets that are held open
	proxyFrom     networks // load balancers that send a PROXY header
	forwardedFrom networks // proxies whose X-Forwarded-For header is trusted
	endpoints     []protocols.Endpoint
	raw           protocols.RawPaths // may be nil
	isBackend     func(*http.Request) bool
	isGateway     func(*http.Request) bool
	tenant        func(name string) *Tenant // may be nil
	catchingUp    func() bool               // may be nil
	refusesClient func(canMove bool) bool   // may be nil
	isBehind      func() bool               // may be nil
	lateness      *lateness.Meter           // may be nil
	limiter       Limiter                   // may be nil
	recorder      Recorder
	log           *slog.Logger
	refusals      *refusals.Log
	created       time.Time

	turnstile         *turnstile.Turnstile // immutable
	refusedHandshakes *rate.Limiter        // immutable; limits the TLS handshakes of refused sockets
	callers           callers
	dropped           DroppedHandshakes

	proxyLogged sync.Once

	lastShed   atomic.Int64 // when a client was last refused for lack of capacity, relative to a.created; 0 if never
	responses  atomic.Uint64
	arrivals   atomic.Uint64
	downgraded atomic.Uint64
	draining   atomic.Bool
	policy     atomic.Pointer[originPolicy]
	requests   atomic.Pointer[requestRules]

	mu           sync.Mutex
	limits       Limits             // guarded by mu
	bucket       *rate.Limiter      // guarded by mu; the accept rate limiter, or nil if unlimited
	slots        Slots              // guarded by mu; assigns retry times to rate-limited clients
	conns        int                // guarded by mu
	held         int                // guarded by mu; number of refused sockets that are held open; not included in a.conns
	tenantBucket *rate.Limiter      // guarded by mu; like bucket, but only for registered tenants; see admitTenant
	perTenant    map[string]int     // guarded by mu; number of sockets of each registered tenant
	perIP        map[netip.Addr]int // guarded by mu; empty unless MaxConnsPerIP is set
}

// Config holds the initial settings of an Admission.
type Config struct {
	Limits        Limits               // must already be validated
	Files         int                  // the process's open file limit; 0 means no limit
	ProxyFrom     []netip.Prefix       // load balancers that send the client's address in a PROXY header
	ForwardedFrom []netip.Prefix       // proxies that send the client's address in X-Forwarded-For
	Paths         []string             // patterns for the path after the tenant; see names.MatchPath
	Endpoints     []protocols.Endpoint // the WebSocket endpoints of dialects
	Raw           protocols.RawPaths   // may be nil
	PassHeaders   []string             // request headers that are passed to the backend
	Limiter       Limiter              // enforces the limits of tenants; may be nil
	// IsBackend reports whether a request has the credentials of a backend. It may be nil.
	IsBackend func(*http.Request) bool
	// IsGateway reports whether the path of a request is a method of a backend API. It may be nil.
	IsGateway func(*http.Request) bool
	// Tenant returns a tenant's own settings, or nil if it has none. The function must not
	// block, and it may be nil.
	Tenant func(name string) *Tenant
	// IsCatchingUp reports whether the node's settings may be outdated. New clients then receive a temporary
	// refusal before any setting is consulted. The field may be nil.
	IsCatchingUp func() bool
	// RefusesClient reports whether a new client must try another node, because this one cannot deliver messages.
	// canMove is false for a client that cannot follow a move request. The field may be nil.
	RefusesClient func(canMove bool) bool
	// IsBehind reports whether new clients must be refused because the node may have missed the removal of a user or
	// a key. The field may be nil.
	IsBehind func() bool
	// Lateness tells whether the node is late. It may be nil.
	Lateness *lateness.Meter
	// MaxWait and CatchUp are the arguments of turnstile.New.
	MaxWait time.Duration
	CatchUp func(context.Context)
}

// New returns an Admission with no connections.
func New(c Config, r Recorder, log *slog.Logger) *Admission {
	a := &Admission{files: ConnsWithin(c.Files), proxyFrom: c.ProxyFrom, forwardedFrom: c.ForwardedFrom, endpoints: c.Endpoints, recorder: r, log: log,
		created: time.Now(), refusals: refusals.NewLog(log), perIP: make(map[netip.Addr]int), limiter: c.Limiter, perTenant: make(map[string]int)}
	a.heldFiles = a.files + (c.Files-a.files)/4 // refused sockets that are held open may use a quarter of the reserved descriptors
	a.catchingUp, a.refusesClient, a.isBehind, a.raw = c.IsCatchingUp, c.RefusesClient, c.IsBehind, c.Raw
	a.isBackend, a.isGateway, a.tenant = c.IsBackend, c.IsGateway, c.Tenant
	a.turnstile = turnstile.New(c.MaxWait, c.CatchUp)
	a.refusedHandshakes, a.lateness = rate.NewLimiter(refusedHandshakesPerSecond, refusedHandshakesBurst), c.Lateness
	a.SetRequests(c.Paths, c.PassHeaders)
	a.Set(c.Limits)
	return a
}

type requestRules struct{ paths, passHeaders []string }

// SetRequests replaces Config.Paths and Config.PassHeaders.
func (a *Admission) SetRequests(paths, passHeaders []string) {
	a.requests.Store(&requestRules{paths, passHeaders})
}

// Turnstile returns the turnstile at which new clients wait.
func (a *Admission) Turnstile() *turnstile.Turnstile { return a.turnstile }

// Drain causes all new sockets to be refused, and also those that are waiting for their turn. It stops the turnstile.
func (a *Admission) Drain() {
	a.draining.Store(true)
	a.turnstile.Close()
}

// Draining reports whether Drain was called.
func (a *Admission) Draining() bool { return a.draining.Load() }

// Set replaces the limits, which must already be validated. Existing connections are not
// affected.
func (a *Admission) Set(l Limits) {
	a.policy.Store(newOriginPolicy(l))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.limits = l
	a.bucket, a.tenantBucket = nil, nil
	if l.AcceptRate > 0 {
		a.bucket = rate.NewLimiter(rate.Limit(l.AcceptRate), l.AcceptBurst)
		a.tenantBucket = rate.NewLimiter(rate.Limit(l.AcceptRate), l.AcceptBurst)
	}
}

// countIn counts a new socket, or returns the reason for refusing it. The caller must later
// pass the returned address to Leave. For a socket from a proxy, the remote argument is
// invalid, and the per-IP limit is applied once the client's address is known.
//
// The kernel always assigns the lowest free descriptor, so the descriptor's number
// indicates how many files the process has open. The highest descriptors are reserved for
// NATS, admin connections and files.
func (a *Admission) countIn(remote netip.Addr, descriptor int) (counted netip.Addr, refusal *Refusal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.draining.Load():
		return netip.Addr{}, RefuseDraining
	case a.limits.MaxConns > 0 && a.conns >= a.limits.MaxConns, a.files > 0 && descriptor >= a.files:
		return netip.Addr{}, RefuseFull
	case a.limits.MaxConnsPerIP > 0 && remote.IsValid() && a.perIP[remote] >= a.limits.MaxConnsPerIP:
		return netip.Addr{}, RefusePerIP
	}
	if now := time.Now(); a.bucket != nil && !a.bucket.AllowN(now, 1) {
		return netip.Addr{}, rateRefusal(&a.slots, now, a.limits.AcceptRate)
	}
	a.conns++
	return a.countAddr(remote), nil
}

// countAddr increments the connection count for the given address and returns the address
// to pass to Leave. If there is no per-IP limit, it returns an invalid address. This keeps
// the counts correct if a limit is set while the socket is open. The caller must hold a.mu.
func (a *Admission) countAddr(remote netip.Addr) netip.Addr {
	if a.limits.MaxConnsPerIP == 0 || !remote.IsValid() {
		return netip.Addr{}
	}
	a.perIP[remote]++
	return remote
}

// canHoldRefused reports whether a refused socket may stay open until its request arrives.
// Waiting for the request lets the server respond in a format that the client understands.
// If canHoldRefused returns true, the caller must call Release.
func (a *Admission) canHoldRefused(descriptor int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.files > 0 && descriptor >= a.heldFiles || a.held >= MaxHeld {
		return false
	}
	a.held++
	return true
}

// Release frees the slot of a refused socket that was held open without being counted as a
// connection.
func (a *Admission) Release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held--
}

// EnterRelayed counts a client that another node relays to this node. It skips the per-IP
// limit and the accept rate, because the entry node has already applied them.
func (a *Admission) EnterRelayed() *Refusal {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.draining.Load():
		return RefuseDraining
	case a.limits.MaxConns > 0 && a.conns >= a.limits.MaxConns:
		return RefuseFull
	}
	a.conns++
	return nil
}

// countClient applies the per-IP limit to a client that is behind a proxy.
func (a *Admission) countClient(client netip.Addr) (counted netip.Addr, refusal *Refusal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.limits.MaxConnsPerIP > 0 && client.IsValid() && a.perIP[client] >= a.limits.MaxConnsPerIP {
		return netip.Addr{}, RefusePerIP
	}
	return a.countAddr(client), nil
}

// Leave frees the admission slot of a socket that was counted as a connection. The argument
// must be the Remote field of the socket's Entry.
func (a *Admission) Leave(remote netip.Addr) {
	if remote == NotCounted {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns--
	a.uncountAddr(a.uncountTenant(remote))
}

// uncountAddr reverses countAddr. The caller must hold a.mu.
func (a *Admission) uncountAddr(remote netip.Addr) {
	if n, ok := a.perIP[remote]; ok {
		if n <= 1 {
			delete(a.perIP, remote)
		} else {
			a.perIP[remote] = n - 1
		}
	}
}

// Count returns the number of sockets that count as connections, including those still in
// the handshake.
func (a *Admission) Count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conns
}

// Held returns the number of refused sockets that are being held open.
func (a *Admission) Held() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// countedAddr returns the key for the per-IP limit. IPv6 addresses are grouped by /64
// prefix, because a single customer is usually assigned a whole /64.
func countedAddr(ip netip.Addr) netip.Addr {
	if !ip.Is6() {
		return ip
	}
	prefix, err := ip.WithZone("").Prefix(64)
	if err != nil {
		return ip
	}
	return prefix.Addr()
}
