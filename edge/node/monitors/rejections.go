package monitors

import (
	"hawser/cluster/fabric"
	"hawser/edge/auth"
	"hawser/edge/backend/route"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

// stateRunbook is the anchor of the runbook's section about the limits of state channels.
const stateRunbook = "state-channels-are-full"

const rejectedRunbook = "clients-are-turned-away"

// watchRejections tells r which counters of rejected and closed connections to monitor. It
// includes only causes that an operator can fix, and omits decisions made by the backend,
// such as kicking a session or denying a user. The node's own limits are added first so
// that they take priority, because a heartbeat can include at most 16 problem reports.
func (dg *Diagnosis) watchRejections(r *host.Rejections, m *metrics.Metrics) {
	add := func(runbook, message string, count func() uint64) {
		r.Kinds = append(r.Kinds, host.Rejection{Message: message, Runbook: runbook, Count: count})
	}
	limit := func(message string, count func() uint64) { add(rejectedRunbook, message, count) }
	refused := func(with *admission.Refusal) func() uint64 { return func() uint64 { return m.RefusedCount(with) } }
	verified := func(as auth.Reason) func() uint64 { return func() uint64 { return m.VerifiedCount(as) } }
	closed := func(with cause.Code) func() uint64 { return func() uint64 { return m.ClosedCount(with) } }
	stats := func(field func(fabric.Stats) uint64) func() uint64 {
		return func() uint64 { return field(dg.deps.Fabric.Stats()) }
	}

	limit("periodic checks found that no file descriptor was available; raise the open file limit", countFileShortages())
	limit("handshakes were rejected because edge.max_connections or the open file limit was reached", refused(admission.RefuseFull))
	limit("handshakes were rejected because edge.accept_rate was exceeded", refused(admission.RefuseRate))
	limit("handshakes were rejected because clients arrived faster than the node could serve them", refused(admission.RefuseOverloaded))
	limit("connection attempts were dropped because the accept queue was full", dg.deps.Edge.AcceptOverflows())
	limit("tokens were rejected because the key set (JWKS) could not be fetched", verified(auth.ReasonKeysUnavailable))
	limit("tokens were rejected because too many verifications were waiting for the key set (JWKS) to be fetched", verified(auth.ReasonOverflow))
	limit(
		"publications to new channels were rejected because the history_channels limit was reached",
		stats(func(s fabric.Stats) uint64 { return s.HistoryChannelsRefused }),
	)
	add(stateRunbook, "updates of state channels were rejected because the state_bytes limit was reached", func() uint64 {
		return dg.deps.Fabric.States().Stats().RefusedStorage
	})
	add(stateRunbook, "requests for state channels were rejected because they would exceed the node's memory limits", func() uint64 {
		s := dg.deps.Fabric.States().Stats()
		return s.RefusedMemory + s.RefusedWaiting
	})
	add(
		diskRunbook,
		"publications or state updates were rejected because their stream was using too much disk space",
		stats(func(s fabric.Stats) uint64 { return s.DiskRefusals }),
	)
	limit("publications were rejected because nats.publish_queue was full", stats(func(s fabric.Stats) uint64 { return s.PublishQueueFull }))
	limit(
		"subscriptions were rejected because the node or NATS had reached its channel limit",
		stats(func(s fabric.Stats) uint64 { return s.InterestsRefused }),
	)
	limit("history reads were rejected because the read queue was full", stats(func(s fabric.Stats) uint64 { return s.FetchesRefused }))
	limit("requests were rejected because nats.max_requests was reached", stats(func(s fabric.Stats) uint64 { return s.RequestsRefused }))
	limit(
		"RPC calls were rejected because nats.max_requests or a route's max_in_flight was reached",
		func() uint64 { return m.RouteRejectedCount(route.LimitTotal) },
	)
	add(
		"messages-were-lost",
		"messages were dropped because the node could not read from NATS fast enough",
		stats(func(s fabric.Stats) uint64 { return s.Dropped }),
	)

	share := func(evidence host.Evidence, runbook, message string, count, accepted func() uint64) {
		r.Kinds = append(r.Kinds,
			host.Rejection{Message: message, Runbook: runbook, Count: count, Accepted: accepted, Evidence: evidence})
	}
	handshake := func(evidence host.Evidence, count func() uint64, why string) {
		share(evidence, rejectedRunbook, "handshakes were rejected "+why, count, m.HandshakeCount)
	}
	malformed := func() uint64 {
		downgraded := dg.deps.Edge.DowngradedHandshakes() // read first, so that the other counters include it
		return m.RefusedCount(admission.RefuseBadRequest) + m.RefusedCount(admission.RefuseNotWebSocket) +
			m.RefusedCount(admission.RefusePlaintext) - downgraded
	}
	handshake(host.Strong, dg.deps.Edge.DowngradedHandshakes,
		"because they lack the Upgrade header or HTTP/1.1; check that the proxy forwards WebSocket upgrades")
	handshake(host.Weak, refused(admission.RefusePerIP), "because edge.max_connections_per_ip was reached")
	handshake(host.Weak, refused(admission.RefuseOrigin),
		"because their origin is not listed in edge.origins or in their tenant's origins")
	handshake(host.Routine, refused(admission.RefusePath),
		`because their URL path is not allowed by the "paths" setting`)
	handshake(host.Routine, refused(admission.RefusePrefix),
		"because their URL path has a prefix that the proxy must strip")
	handshake(host.Routine, refused(admission.RefuseHeaderTooBig), "because their headers exceed edge.max_header_bytes")
	handshake(host.Routine, malformed, "as invalid; if they come from your clients, check that the load balancer "+
		"forwards WebSocket headers and matches the node's TLS and PROXY protocol settings")

	for _, reason := range auth.Reasons() {
		evidence := host.Weak
		switch reason {
		case auth.ReasonOK, auth.ReasonKeysUnavailable, auth.ReasonOverflow:
			continue
		case auth.ReasonMissing, auth.ReasonMalformed, auth.ReasonTooLong, auth.ReasonExpired:
			evidence = host.Routine // pages that were logged out or asleep send such tokens
		}
		share(evidence, rejectedRunbook, "tokens were rejected ("+reason.String()+"): "+reason.Description(),
			verified(reason), verified(auth.ReasonOK))
	}

	disconnect := func(evidence host.Evidence, runbook string, with cause.Code, why string) {
		share(evidence, runbook, "clients were disconnected "+why, closed(with), m.OpenedCount)
	}
	disconnect(host.Strong, rejectedRunbook, cause.Overload,
		"because the node was overloaded or its journal was unavailable")
	disconnect(host.Strong, rejectedRunbook, cause.TooBig, "for exceeding edge.max_message_bytes")
	disconnect(host.Strong, rejectedRunbook, cause.RateLimited, "for exceeding edge.rate_messages")
	disconnect(host.Routine, rejectedRunbook, cause.ConnectTimeout, "because edge.connect_timeout expired")
	disconnect(host.Routine, "slow-clients", cause.SlowConsumer, "for exceeding edge.outbox_bytes")
	disconnect(host.Strong, "a-panic-was-recovered", cause.Internal, "after an internal error")

	r.Connections, r.Opened = dg.deps.System.Conns, m.OpenedCount
	r.Lost = func() uint64 { return m.ClosedCount(cause.PeerLost) + m.ClosedCount(cause.PongTimeout) }
}
