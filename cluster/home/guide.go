package home

import (
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/backoff"
)

// Guide asks relayed clients to reconnect so that they no longer need a relay. The SDKs
// reconnect without losing messages. If the home node has its own public URL, the client is
// sent to that URL. Otherwise, the client reconnects through the load balancer once its
// entry node has spare capacity.
//
// The zero value is ready to use. A Guide is not safe for concurrent use.
type Guide[C Conn] struct {
	// IsOverloaded postpones the optional moves, because a move costs more than a relay does in a short time.
	IsOverloaded bool

	backoffs map[string]*moveBackoff
}

// RelayedClient is a connection that another node relays to this node.
type RelayedClient[C Conn] struct {
	Conn  C
	Entry string // ID of the relaying node
}

// Due is a relayed client that should be asked to reconnect now.
type Due[C Conn] struct {
	Conn C
	// Must is true if the entry node is draining or was removed. In that case, the client
	// will be disconnected when the entry node stops. Otherwise the move is optional.
	Must bool
}

// moveBackoff schedules the move requests for a relayed session. It is retained after the
// connection closes, because the load balancer may send the client back to the same entry
// node.
type moveBackoff struct {
	next  time.Time     // when to ask the client to reconnect next
	pause time.Duration // how long to wait after the next reconnect request
	seen  bool          // the session was seen in the current call to Guide.Step
}

// GuideStep is how often a node checks its relayed clients.
const GuideStep = 600 * time.Millisecond

const (
	// initialGuideDelay is the delay before a newly relayed client is first asked to
	// reconnect. It equals the maximum age of a load report.
	initialGuideDelay = 2 * time.Second
	// Each call to Step asks at most 1/guideBatchDivisor of the relayed clients to
	// reconnect, or minGuideBatch clients if that is more.
	guideBatchDivisor, minGuideBatch = 20, 50
)

// guideBackoff is the delay between two reconnect requests to the same client.
var guideBackoff = backoff.Policy{First: initialGuideDelay, Max: time.Minute}

// poolGuideBackoff replaces guideBackoff if the entry node is in another pool. Reconnecting then
// helps only after the load balancer has learned the tenant's pool, which may never happen.
var poolGuideBackoff = backoff.Policy{First: initialGuideDelay, Max: 5 * time.Minute}

// Step returns the relayed clients that should be asked to reconnect now. The "self"
// parameter is this node's ID.
func (g *Guide[C]) Step(
	now time.Time,
	v *ring.View,
	self string,
	loads ring.Load,
	guests []RelayedClient[C],
) (due []Due[C]) {
	url := v.Node(self).GetPublicUrl()
	if !ring.Placeable(v.Node(self)) {
		return nil // this node does not accept sessions, so it must not attract clients
	}
	if g.backoffs == nil {
		g.backoffs = make(map[string]*moveBackoff)
	}
	for _, a := range g.backoffs {
		a.seen = false
	}
	most := max(minGuideBatch, len(guests)/guideBatchDivisor)
	// Keyed by entry node; true if that node's clients would no longer be relayed after reconnecting.
	helps := make(map[string]bool)
	for _, guest := range guests {
		tenant, session, _, ok := guest.Conn.Session()
		if !ok {
			continue
		}
		drains := v.Node(guest.Entry).GetState() == clusterv1.NodeState_NODE_STATE_DRAINING
		must := drains || v.Node(guest.Entry) == nil // a removed node keeps relaying until it stops
		key := ring.KeyText(tenant, session)
		a := g.backoffs[key]
		if a == nil {
			a = &moveBackoff{next: now.Add(initialGuideDelay), pause: initialGuideDelay}
			if drains { // skip the delay only for a drain, because an unknown entry node may have just joined
				a.next = now
			}
			g.backoffs[key] = a
		}
		a.seen = true
		if soon := now.Add(initialGuideDelay); must {
			a.pause = initialGuideDelay
			if a.next.After(soon) {
				a.next = soon
			}
		}
		if now.Before(a.next) || len(due) == most || guest.Conn.Moving() || g.IsOverloaded && !must {
			// The client is considered again in a later step.
			continue
		}
		otherPool, policy := v.Node(guest.Entry).GetPool() != v.Node(self).GetPool(), guideBackoff
		if otherPool {
			policy = poolGuideBackoff
		}
		if _, known := helps[guest.Entry]; !known {
			helps[guest.Entry] = must || otherPool || hasRoom(v.PoolOf(self), guest.Entry, loads)
		}
		canRedirect := func() bool {
			return !keepsURL(guest.Conn) && url != "" && v.Node(guest.Entry).GetPublicUrl() != url
		}
		if helps[guest.Entry] || canRedirect() {
			due = append(due, Due[C]{guest.Conn, must})
			a.next, a.pause = now.Add(a.pause), policy.Next(a.pause)
		}
	}
	for key, a := range g.backoffs {
		// Keep the backoff state for a while, because the client may be reconnecting.
		if !a.seen && now.Sub(a.next) > initialGuideDelay {
			delete(g.backoffs, key)
		}
	}
	return due
}

// keepsURL reports whether a client can reconnect only through its proxy.
func keepsURL(c any) bool {
	proxied, ok := c.(interface{ KeepsURL() bool })
	return ok && proxied.KeepsURL()
}

// hasRoom reports whether a node would serve most of the clients that connect to it.
func hasRoom(v *ring.View, node string, loads ring.Load) bool {
	own, _ := loads(node)
	const most = 0.5
	return ring.Placeable(v.Node(node)) &&
		Entry{Self: node, Own: own, Loads: loads, Known: true}.serveFraction(v) > most
}
