package bus

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/support/conditions"
	"hawser/proto/support/lateness"
	"hawser/proto/support/ticks"
)

const (
	// checksPerTimeout makes the checks coincide with the node's other timers if the canary timeout is 3 s.
	checksPerTimeout = 15
	// A server is pinged after pingChecks checks without any data, and given up after silentChecks. Counting
	// checks instead of time keeps a node that was itself suspended from blaming the server.
	pingChecks, silentChecks = 3, 8
	// If the next server falls silent within stableAfter, the cause is probably an overload, which resubscribing
	// makes worse. The wait then doubles, up to maxSilentChecks.
	stableAfter, maxSilentChecks = 10 * time.Second, 8 * silentChecks
	// avoidFor is how long the connections prefer other servers to one that has failed.
	avoidFor = time.Minute
)

var errServerSilent = errors.New("the NATS server has stopped responding")

// A Failover chooses the server of a node's NATS connections if NATS is external and has several servers. It keeps them on
// one server, so that a failure affects only that server's nodes. It moves them if the server announces its
// shutdown or stops responding. It is safe for concurrent use.
//
// nats.go still finds the servers and tries them in turn. The Failover only makes it skip addresses; see linkDialer.
type Failover struct {
	// Immutable after NewFailover.
	log      *conditions.Log
	interval time.Duration // between two checks

	// Moves counts the servers that the node has left because they were silent or shutting down.
	Moves atomic.Uint64

	hasChoice   atomic.Bool // several servers are configured, or a server has named its cluster
	isExhausted atomic.Bool // a connection has tried all servers several times since any of them last succeeded

	// Owned by Loop.
	silence  map[string]int // the checks without data, by server ID
	patience int            // the current limit for those values
	movedAt  time.Time

	mu      sync.Mutex
	sockets map[*socket]bool     // at most one for each connection; guarded by mu
	avoided map[string]time.Time // when each address last failed; guarded by mu
}

// NewFailover returns a Failover for a comma-separated list of servers. The node becomes unready if it
// receives nothing within the timeout, so the Failover leaves a silent server after about half of that time.
func NewFailover(url string, timeout time.Duration, log *conditions.Log) *Failover {
	f := &Failover{
		log:      log,
		interval: timeout / checksPerTimeout,
		patience: silentChecks,
		sockets:  make(map[*socket]bool),
		avoided:  make(map[string]time.Time),
	}
	f.hasChoice.Store(strings.Contains(url, ","))
	return f
}

// HasAlternative reports whether another server can be expected to replace one that fails. It returns
// false if f is nil.
func (f *Failover) HasAlternative() bool {
	return f != nil && f.hasChoice.Load() && !f.isExhausted.Load()
}

// Loop watches the servers in use until ctx is done. The pings of nats.go would take 10 to 15 s, and they cannot
// be sent while a write is blocked.
func (f *Failover) Loop(ctx context.Context, late *lateness.Meter) {
	var pings sync.WaitGroup
	defer pings.Wait()
	for now := range ticks.Each(ctx, f.interval) {
		silence := make(map[string]int)
		for id, sockets := range f.socketsByServer() {
			if takeActivity(sockets) {
				continue
			}
			silence[id] = f.silence[id] + 1
			if silence[id] >= pingChecks {
				for _, s := range sockets {
					s.ping(ctx, &pings)
				}
			}
			mayBeDelayed := late.IsLate() && silence[id] < lateness.Factor*silentChecks
			if !mayBeDelayed && f.leaveIfSilent(sockets, silence[id], now) {
				delete(silence, id)
			}
		}
		f.silence = silence
	}
}

// socketsByServer returns the connected sockets by server ID. There can be several servers, for example behind a
// load balancer. It returns nil if the node could not use another server.
func (f *Failover) socketsByServer() map[string][]*socket {
	if !f.hasChoice.Load() {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make(map[string][]*socket)
	for s := range f.sockets {
		if session := s.session.Load(); session != nil {
			all[session.serverID] = append(all[session.serverID], s)
		}
	}
	return all
}

// takeActivity reports whether any socket has received data since the last call. One connection alone proves
// nothing, because it is silent for as long as the server takes to process its subscriptions.
func takeActivity(sockets []*socket) (isActive bool) {
	for _, s := range sockets {
		isActive = s.hasRead.Swap(false) || isActive
	}
	return isActive
}

// leaveIfSilent aborts the sockets of one server if that has been silent for long enough, and reports whether it has.
func (f *Failover) leaveIfSilent(sockets []*socket, checks int, now time.Time) bool {
	silentFor := time.Duration(checks) * f.interval
	if now.Sub(f.movedAt)-silentFor >= stableAfter {
		f.patience = silentChecks
	}
	if checks < f.patience {
		return false
	}
	f.movedAt, f.patience = now, min(2*f.patience, maxSilentChecks)
	f.Moves.Add(1)
	f.log.Warn("external NATS server is not responding; reconnecting to another server",
		"server", sockets[0].address, "silent_for", silentFor)
	for _, s := range sockets {
		f.avoid(s.address)
	}
	for _, s := range sockets {
		s.abort()
	}
	return true
}

// avoid records the failure of an address, and reports whether that is new.
func (f *Failover) avoid(address string) (isNew bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.avoided, func(address string, _ time.Time) bool { return !f.isAvoided(address) })
	isNew = !f.isAvoided(address)
	f.avoided[address] = time.Now()
	return isNew
}

// forgive records that an address has responded to a new connection.
func (f *Failover) forgive(address string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.avoided, address)
}

// isAvoided reports whether an address has failed recently. The caller must hold mu.
func (f *Failover) isAvoided(address string) bool {
	at, hasFailed := f.avoided[address]
	return hasFailed && time.Since(at) < avoidFor
}

// addressesInUse returns the addresses that connections use or are dialing, unless they have
// failed. The caller must hold mu.
func (f *Failover) addressesInUse() (addresses []string) {
	for s := range f.sockets {
		if !f.isAvoided(s.address) && !slices.Contains(addresses, s.address) {
			addresses = append(addresses, s.address)
		}
	}
	return addresses
}

func (f *Failover) remove(s *socket) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.sockets, s)
}
