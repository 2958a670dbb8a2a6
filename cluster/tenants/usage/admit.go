package usage

import (
	"fmt"
	"time"

	"hawser/cluster/tenants"
	"hawser/proto/support/fair"
	"hawser/proto/support/status"
)

// A tenant with a connection limit may open that many connections per second on each node, and
// twice as many in a burst. A small tenant gets minConnectionRate instead.
const minConnectionRate = 100

// extraSocketShare is the share of a node's connection slots for the sockets that a tenant has
// beyond its limit.
var extraSocketShare = fair.Share{Num: 1, Den: 4}

// LimitError reports that a tenant has reached a limit. Its message is short enough for the
// reason in a WebSocket close frame.
type LimitError struct {
	Limit string // one of tenants.LimitNames
	Value int64
}

var limitUnits = map[string]string{
	tenants.LimitConnections:    "connections",
	tenants.LimitMessages:       "messages per second",
	tenants.LimitConnectionRate: "new connections per second on this node",
	tenants.LimitSockets:        "open sockets on this node",
	tenants.LimitPending:        "pending requests on this node",
}

// Error returns the message for the client.
func (e LimitError) Error() string {
	return fmt.Sprintf("the tenant has reached its limit of %d %s (%s)", e.Value, limitUnits[e.Limit], e.Limit)
}

// Status returns the code, message and retry flag to send to the client.
func (e LimitError) Status() (code uint32, message string, temporary bool) {
	return status.TooManyRequests, e.Error(), true
}

// refuse counts a refusal and returns its error.
func (s *state) refuse(limit string, value int64, now time.Time) error {
	s.countRefusal(limit, now)
	return LimitError{limit, value}
}

// AdmitMessage counts a message against the tenant's rate limit, or returns a LimitError.
func (m *Meter) AdmitMessage(tenant string) error { return m.AdmitMessages(tenant, 1) }

// AdmitMessages admits all of n messages or none. It admits them if it would admit one, so that a
// group can exceed the burst size. Later messages are refused until the excess has been repaid.
func (m *Meter) AdmitMessages(tenant string, n int) error {
	a := m.account(tenant)
	if a == nil {
		return nil
	}
	s := a.lock()
	defer m.unlockActive(a)
	if limit := a.limits.MessagesPerSecond; limit > 0 {
		if now := time.Now(); !s.messages.takeToken(now, s.refillRate(limit), float64(limit)) {
			return s.refuse(tenants.LimitMessages, limit, now)
		}
		s.messages.spent += float64(n - 1)
	}
	s.local.Messages += uint64(n)
	return nil
}

// SetAcceptRate tells the Meter the node's limit on new sockets. A tenant with a connection limit
// gets at most half of it. A rate of 0 means no limit.
func (m *Meter) SetAcceptRate(perSecond, burst int) {
	m.acceptRate.Store(int64(perSecond))
	m.acceptBurst.Store(int64(burst))
}

// connectionRate returns the rate at which a tenant with the given limit may connect to this node.
func (m *Meter) connectionRate(limit int64) (perSecond, burst float64) {
	perSecond = float64(max(limit, minConnectionRate))
	if node := m.acceptRate.Load(); node > 0 {
		return min(perSecond, float64(max(node/2, 1))), min(2*perSecond, float64(max(m.acceptBurst.Load()/2, 1)))
	}
	return perSecond, 2 * perSecond
}

// AdmitConnection decides whether an authenticated client may open a session, and returns a
// LimitError if it may not. The local argument is the number of the tenant's other sessions on
// this node.
//
// The reports of other nodes may still include the session of a client that resumes, and during
// a drain they may do so for all clients. Such a client is therefore compared with this node's
// count, which is exact, and with twice the limit, so that resume tokens cannot be used to
// accumulate connections.
func (m *Meter) AdmitConnection(tenant string, local int, resumes bool) error {
	a := m.account(tenant)
	if a == nil {
		return nil
	}
	s := a.lock()
	defer m.unlockActive(a)
	limit, now := a.limits.Connections, time.Now()
	if limit == 0 {
		return nil
	}
	total := int64(local) + s.remoteConnections()
	if resumes && int64(local) < limit {
		total -= limit + int64(len(s.peers))
	}
	if total >= limit {
		return s.refuse(tenants.LimitConnections, limit, now)
	}
	if rate, burst := m.connectionRate(limit); !s.opens.takeToken(now, rate, burst) {
		return s.refuse(tenants.LimitConnectionRate, int64(rate), now)
	}
	return nil
}

// AdmitHandshake decides whether a client that is not authenticated yet may complete its handshake,
// and returns a LimitError if it may not. The canResume argument is true if the client may turn out
// to have a resume token. The last arguments are the tenant's sockets and the unused connection
// slots on this node.
//
// The flooding result is true if the tenant's handshakes exceed its share of the node. That alone
// is no reason for a refusal, because anyone can send handshakes to a tenant's URL.
func (m *Meter) AdmitHandshake(tenant string, canResume bool, sockets, freeSlots int) (flooding bool, err error) {
	a := m.account(tenant)
	if a == nil {
		return false, nil
	}
	local := int64(m.deps.Connections(tenant))
	s := a.lock()
	defer m.unlockActive(a)
	limit, now := a.limits.Connections, time.Now()
	if limit == 0 {
		return false, nil
	}
	rate, burst := m.connectionRate(limit)
	flooding = !s.handshakes.takeToken(now, rate, burst)
	crowded := int64(sockets) > limit && !extraSocketShare.Admits(sockets-int(limit), freeSlots+1, 1) // this socket already has a slot
	switch {
	case (flooding || crowded || !canResume) && local+s.remoteConnections() >= limit:
		return flooding || crowded, s.refuse(tenants.LimitConnections, limit, now)
	case crowded:
		return true, s.refuse(tenants.LimitSockets, int64(sockets), now)
	case !s.opens.hasToken(now, rate, burst):
		return flooding, s.refuse(tenants.LimitConnectionRate, int64(rate), now)
	}
	return flooding, nil
}
