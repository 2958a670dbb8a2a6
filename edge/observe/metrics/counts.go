package metrics

import (
	"hawser/edge/auth"
	"hawser/edge/backend/route"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

// The methods in this file read the counters that the node uses to diagnose its own
// problems. They are safe for concurrent use.

// HandshakeCount returns the number of WebSocket handshakes that this node completed.
func (m *Metrics) HandshakeCount() uint64 { return sumCounters(m.handshakes) }

// OpenedCount returns the number of connections that were opened, including relayed ones.
func (m *Metrics) OpenedCount() uint64 { return sumCounters(m.opened) }

// RefusedCount returns the number of handshakes that were rejected for the given reason.
func (m *Metrics) RefusedCount(r *admission.Refusal) uint64 { return sumCounters(m.refused[r.Reason]) }

// ClosedCount returns the number of connections that ended with cause c.
func (m *Metrics) ClosedCount(c cause.Code) uint64 { return sumCounters(m.closed[c]) }

// VerifiedCount returns the number of token verifications with the given outcome.
func (m *Metrics) VerifiedCount(r auth.Reason) uint64 {
	return sumCounters(m.verifications.WithLabelValues(r.String()))
}

// RouteRejectedCount returns the number of RPCs that were rejected because the given limit
// was reached.
func (m *Metrics) RouteRejectedCount(l route.Limit) uint64 {
	return sumCounters(m.routeRejected.WithLabelValues(string(l)))
}
