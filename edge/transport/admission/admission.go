package admission

import (
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// MaxHeld is how many refused sockets may wait at a time to be told why, and how
// many may begin to at once.
const MaxHeld = 2000

// Recorder counts refusals. Calls are cheap, safe for concurrent use, and never block.
type Recorder interface {
	// Refused counts a handshake that was turned down.
	Refused(r *Refusal)
}

// Admission counts sockets and turns the excess away before it costs a read. The engines
// of a node share one.
type Admission struct {
	// Immutable after New.
	files         int      // no connection has a descriptor from here on; 0: no such limit
	heldFiles     int      // the same for sockets that are only held
	loginByHeader bool     // the application receives headers that may identify the user
	proxyFrom     networks // of balancers that send a PROXY header
	forwardedFrom networks // of proxies whose X-Forwarded-For is believed
	paths         []string // Config.Paths
	recorder      Recorder
	log           *slog.Logger
	origins       *originLog
	created       time.Time

	proxyNoted sync.Once

	lastShed  atomic.Int64 // time from created to the last refusal for lack of capacity; 0: none
	responses atomic.Uint64
	draining  atomic.Bool
	pages     atomic.Pointer[pages]

	mu     sync.Mutex
	limits Limits             // guarded by mu
	bucket *rate.Limiter      // guarded by mu; nil: no limit
	slots  Slots              // guarded by mu; of those that bucket refuses
	conns  int                // guarded by mu
	held   int                // guarded by mu; refused, and not in conns
	holds  *rate.Limiter      // guarded by mu; of held
	perIP  map[netip.Addr]int // guarded by mu; empty unless MaxConnsPerIP is set
}

// Config is what an Admission begins with.
type Config struct {
	Limits        Limits         // validated
	Files         int            // how many the process may have open; 0: no limit
	ProxyFrom     []netip.Prefix // of balancers that name the client in a PROXY header
	ForwardedFrom []netip.Prefix // of proxies that name the client in X-Forwarded-For
	Paths         []string       // names.MatchPath: what may follow the tenant
	PassHeaders   []string       // request headers that the application receives
}

// New returns an Admission that has let nothing in.
func New(c Config, r Recorder, log *slog.Logger) *Admission {
	a := &Admission{files: ConnsWithin(c.Files), proxyFrom: c.ProxyFrom, forwardedFrom: c.ForwardedFrom, paths: c.Paths, recorder: r, log: log,
		created: time.Now(), origins: &originLog{log: log}, perIP: make(map[netip.Addr]int)}
	a.heldFiles = a.files + (c.Files-a.files)/4 // three quarters of the reserve stay free
	a.loginByHeader = mayIdentifyUser(c.PassHeaders)
	a.Set(c.Limits)
	return a
}

// Drain refuses every new socket from now on.
func (a *Admission) Drain() { a.draining.Store(true) }

// Draining reports whether Drain was called.
func (a *Admission) Draining() bool { return a.draining.Load() }

// Set replaces the limits; l has been validated. Sockets that are up stay.
func (a *Admission) Set(l Limits) {
	a.pages.Store(newPages(l))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.limits = l
	a.bucket, a.holds = nil, rate.NewLimiter(MaxHeld, MaxHeld)
	if l.AcceptRate > 0 {
		a.bucket = rate.NewLimiter(rate.Limit(l.AcceptRate), l.AcceptBurst)
		a.holds = rate.NewLimiter(rate.Limit(l.AcceptRate), MaxHeld)
	}
}

// countIn counts a socket in, or returns why not. An invalid address, of a balancer,
// does not count per address: see Claim. counted is for Leave.
//
// The kernel gives out the lowest free descriptor, so a high one says how many
// files the whole process has open: what is left belongs to NATS, the operators
// and the disk.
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

// countAddr counts a socket for its address. It returns the address that Leave counts out:
// none without a limit, as one may begin while the socket is up. Needs mu.
func (a *Admission) countAddr(remote netip.Addr) netip.Addr {
	if a.limits.MaxConnsPerIP == 0 || !remote.IsValid() {
		return netip.Addr{}
	}
	a.perIP[remote]++
	return remote
}

// hold reports whether a socket that was refused may stay until its request has
// come, because the response depends on it: see farewell. It then owes a Release. That
// costs the reading of a request, and must not become a way around the accept
// rate: beyond it a socket gets its answer unread.
func (a *Admission) hold(descriptor int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.files > 0 && descriptor >= a.heldFiles || a.held >= MaxHeld || !a.holds.Allow() {
		return false
	}
	a.held++
	return true
}

// Release counts out a socket that was only held.
func (a *Admission) Release() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.held--
}

// EnterRelayed is Enter for a client that another node has let in: that node has
// counted the client's address and the rate.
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

// countClient counts a socket of a balancer for the client behind it.
func (a *Admission) countClient(client netip.Addr) (counted netip.Addr, refusal *Refusal) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.limits.MaxConnsPerIP > 0 && client.IsValid() && a.perIP[client] >= a.limits.MaxConnsPerIP {
		return netip.Addr{}, RefusePerIP
	}
	return a.countAddr(client), nil
}

// Leave counts a socket out. remote is what its Entry had.
func (a *Admission) Leave(remote netip.Addr) {
	if remote == NotCounted {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns--
	if n, ok := a.perIP[remote]; ok {
		if n <= 1 {
			delete(a.perIP, remote)
		} else {
			a.perIP[remote] = n - 1
		}
	}
}

// Count is the number of sockets, handshakes included.
func (a *Admission) Count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.conns
}

// Held is the number of refused sockets that wait to be told why.
func (a *Admission) Held() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// countedAddr is what MaxConnsPerIP counts by: the address, or its /64, which
// is what one IPv6 customer gets.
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
