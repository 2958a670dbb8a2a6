package node

import (
	"hawser/cluster/fabric"
	"hawser/edge/auth"
	"hawser/edge/backend/route"
	"hawser/edge/observe/host"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

const rejectedRunbook = "clients-are-turned-away"

// watchRejections lists the reasons for rejecting or closing clients that an operator can fix.
// Decisions of the application, such as a kick or a forbidden user, are not among them. Limits of
// the node come first, because a heartbeat has room for 16 troubles.
func (n *Node) watchRejections(r *host.Rejections, m *metrics.Metrics) {
	add := func(runbook, message string, count, accepted func() uint64) {
		r.Kinds = append(r.Kinds, host.Rejection{Message: message, Runbook: runbook, Count: count, Accepted: accepted})
	}
	limit := func(message string, count func() uint64) { add(rejectedRunbook, message, count, nil) }
	refused := func(with *admission.Refusal) func() uint64 { return func() uint64 { return m.RefusedCount(with) } }
	verified := func(as auth.Reason) func() uint64 { return func() uint64 { return m.VerifiedCount(as) } }
	closed := func(with cause.Code) func() uint64 { return func() uint64 { return m.ClosedCount(with) } }
	stats := func(field func(fabric.Stats) uint64) func() uint64 {
		return func() uint64 { return field(n.fabric.Stats()) }
	}

	limit("checks found that the process cannot open files: raise the limit of open files", countFileShortages())
	limit("handshakes were rejected at edge.max_connections or the limit of open files", refused(admission.RefuseFull))
	limit("handshakes were rejected at edge.accept_rate", refused(admission.RefuseRate))
	limit("connection attempts were dropped because the accept queue was full", n.edge.AcceptOverflows())
	limit("tokens were rejected because the key set (JWKS) could not be fetched", verified(auth.ReasonKeysUnavailable))
	limit("tokens were rejected because too many waited for the key set (JWKS)", verified(auth.ReasonOverflow))
	limit("publications to new channels were rejected at history_channels", stats(func(s fabric.Stats) uint64 { return s.HistoryChannelsRefused }))
	limit("publications were rejected because nats.publish_queue was full", stats(func(s fabric.Stats) uint64 { return s.PublishQueueFull }))
	limit("subscriptions were rejected at the limit of channels of the node or of NATS", stats(func(s fabric.Stats) uint64 { return s.InterestsRefused }))
	limit("history reads were rejected because too many were waiting", stats(func(s fabric.Stats) uint64 { return s.FetchesRefused }))
	limit("requests were rejected at nats.max_requests", stats(func(s fabric.Stats) uint64 { return s.RequestsRefused }))
	limit("rpc calls were rejected at max_in_flight of a route or at nats.max_requests", func() uint64 { return m.RouteRejectedCount(route.LimitTotal) })
	add("messages-were-lost", "messages were dropped because the node read NATS too slowly", stats(func(s fabric.Stats) uint64 { return s.Dropped }), nil)

	handshake := func(with *admission.Refusal, why string) {
		add(rejectedRunbook, "handshakes were rejected "+why, refused(with), m.HandshakeCount)
	}
	handshake(admission.RefusePerIP, "at edge.max_connections_per_ip")
	handshake(admission.RefuseOrigin, "because edge.origins does not list their origin")
	handshake(admission.RefusePath, "because paths does not allow their path")
	handshake(admission.RefuseHeaderTooBig, "because their headers exceed edge.max_header_bytes")
	handshake(admission.RefuseNotWebSocket, "because they lack the Upgrade header, which a proxy may have removed")
	handshake(admission.RefuseBadRequest, "as invalid: compare the TLS and PROXY protocol settings of the balancer and the node")

	for _, reason := range auth.Reasons() {
		if reason != auth.ReasonOK && reason != auth.ReasonKeysUnavailable && reason != auth.ReasonOverflow {
			add(rejectedRunbook, "tokens were rejected ("+reason.String()+"): "+reason.Sentence(), verified(reason), verified(auth.ReasonOK))
		}
	}

	add(rejectedRunbook, "clients were closed because the node was overloaded or its journal was unavailable", closed(cause.Overload), m.OpenedCount)
	add(rejectedRunbook, "clients were closed for exceeding edge.max_message_bytes", closed(cause.TooBig), m.OpenedCount)
	add(rejectedRunbook, "clients were closed for exceeding edge.rate_messages", closed(cause.RateLimited), m.OpenedCount)
	add(rejectedRunbook, "clients were closed at edge.connect_timeout", closed(cause.ConnectTimeout), m.OpenedCount)
	add("slow-clients", "clients were closed for exceeding edge.outbox_bytes", closed(cause.SlowConsumer), m.OpenedCount)
	add("a-defect", "clients were closed after an internal error", closed(cause.Internal), m.OpenedCount)

	r.Connections = n.system.Conns
	r.Lost = func() uint64 { return m.ClosedCount(cause.PeerLost) + m.ClosedCount(cause.PongTimeout) }
}
