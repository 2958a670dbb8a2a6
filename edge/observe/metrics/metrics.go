package metrics

import (
	"encoding/hex"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/auth"
	"hawser/edge/backend/api"
	"hawser/edge/backend/hooks"
	"hawser/edge/backend/route"
	"hawser/edge/observe/otlp"
	"hawser/edge/transport"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/sse"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

// Metrics holds the counters and histograms of one node. Its methods are safe for
// concurrent use.
type Metrics struct {
	exemplars bool // set only by EnableExemplars

	opened        prometheus.Counter
	closed        map[cause.Code]prometheus.Counter // read-only after New
	ended         [len(cause.Ends)]prometheus.Counter
	lifetime      prometheus.Histogram
	commands      labeledCounter
	commandErrors *prometheus.CounterVec
	publications  prometheus.Counter
	fanout        prometheus.Histogram
	deliveries    prometheus.Counter
	deliveryBytes prometheus.Counter
	dropped       *prometheus.CounterVec
	recoveries    map[ports.Recovery]prometheus.Counter // read-only after New
	states        *states
	evictions     prometheus.Counter

	handshakes    prometheus.Counter
	handshakeTime prometheus.Histogram
	tlsHandshakes map[bool]prometheus.Counter      // keyed by whether the TLS session was resumed; read-only after New
	proofs        map[sse.Proof]prometheus.Counter // read-only after New
	early         map[bool]prometheus.Counter      // keyed by whether early data was accepted; read-only after New
	refused       map[string]prometheus.Counter    // read-only after New
	writes        prometheus.Counter
	writtenFrames prometheus.Counter
	writtenBytes  prometheus.Counter
	blocked       prometheus.Counter
	tcpBreaks     [len(cause.Breaks)]prometheus.Counter
	readMessages  prometheus.Counter
	readBytes     prometheus.Counter
	placements    map[transport.Decision]prometheus.Counter  // read-only after New
	relaysOpened  map[transport.RelaySide]prometheus.Counter // read-only after New
	relaysClosed  map[transport.RelaySide]prometheus.Counter // read-only after New
	relayedBytes  prometheus.Counter

	calls      labeledCounter
	callErrors *prometheus.CounterVec
	callTime   prometheus.Histogram
	appMetrics

	hooks, hooksRefused, hooksFailed, hookCacheHits *prometheus.CounterVec
	hookTime                                        prometheus.Histogram
	hookFailures                                    *prometheus.CounterVec
	hookOutageAllowed                               prometheus.Counter

	routed, routeRejected               *prometheus.CounterVec
	routeTime                           prometheus.Histogram
	requests, requestsFailed, spansLost *prometheus.CounterVec
	spansSent                           prometheus.Counter

	verifications *prometheus.CounterVec
	claimsOmitted prometheus.Counter
	canary        prometheus.Histogram
}

var (
	_ ports.Recorder     = (*Metrics)(nil)
	_ transport.Recorder = (*Metrics)(nil)
	_ api.Recorder       = (*Metrics)(nil)
	_ hooks.Recorder     = (*Metrics)(nil)
	_ route.Recorder     = (*Metrics)(nil)

	_ otlp.Recorder = (*Metrics)(nil)
)

const namespace = "hawser"

// New creates the counters and histograms and registers them with r, along with the Go
// runtime and process collectors. Call RegisterGauges to add the remaining metrics.
func New(r prometheus.Registerer) *Metrics {
	f := factory{r}
	m := &Metrics{
		opened: f.counter("actors", "opened_total",
			"Number of client connections opened after a successful handshake."),
		lifetime: f.histogram("actors", "lifetime_seconds",
			"Lifetime of closed client connections, in seconds.", prometheus.ExponentialBuckets(0.1, 4, 12)),
		commands: labeledCounter{
			CounterVec: f.counterVec("actors", "commands_total",
				"Number of commands received from clients.", "kind"),
		},
		commandErrors: f.counterVec("actors", "command_errors_total",
			"Number of client commands that failed, by error code. "+
				"Error codes defined by the backend are grouped under the label code=\"app\".",
			"code"),
		publications: f.counter("actors", "publications_total",
			"Number of publications fanned out to subscribers. "+
				"A publication is counted once for each shard (group of connections) that contains a subscriber."),
		fanout: f.histogram("actors", "fanout_connections",
			"Number of recipients per publication. "+
				"Each shard (group of connections) reports its recipients separately.",
			prometheus.ExponentialBuckets(1, 4, 10)),
		deliveries: f.counter("actors", "deliveries_total",
			"Number of publications queued for delivery, counted once per receiving connection."),
		deliveryBytes: f.counter("actors", "delivery_bytes_total",
			"Total size of the publications queued for delivery to connections, in bytes, including frame headers."),
		dropped: f.counterVec("actors", "dropped_total",
			"Number of outgoing frames dropped before delivery to a client, by reason.", "reason"),
		evictions: f.counter("actors", "hot_evictions_total",
			"Number of per-channel caches of recent publications (hot buffers) evicted to stay within "+
				"edge.hot_total_bytes."),
		handshakes: f.counter("edge", "handshakes_total", "Number of completed WebSocket handshakes."),
		handshakeTime: f.histogram("edge", "handshake_seconds",
			"Time from accepting a connection to sending the HTTP 101 response, in seconds.",
			prometheus.ExponentialBuckets(0.0001, 4, 10)),
		writes: f.counter("edge", "writes_total", "Number of write system calls on client sockets."),
		writtenFrames: f.counter("edge", "written_frames_total",
			"Number of frames written to client sockets."),
		writtenBytes: f.counter("edge", "written_bytes_total",
			"Number of bytes written to clients, excluding TLS overhead."),
		blocked: f.counter("edge", "blocked_writes_total",
			"Number of writes to client sockets that were incomplete because the client was reading too slowly."),
		readMessages: f.counter("edge", "read_messages_total", "Number of data messages received from clients."),
		readBytes: f.counter("edge", "read_bytes_total",
			"Total size of the data messages received from clients, in bytes."),
		relayedBytes: f.counter("edge", "relayed_bytes_total",
			"Number of bytes relayed in either direction between clients and the home nodes of their sessions."),
		calls: labeledCounter{
			CounterVec: f.counterVec("app", "calls_total",
				"Number of application API calls over HTTP, gRPC and NATS. The \"kind\" label is the API method. "+
					"Methods of the Pusher and Centrifugo HTTP APIs have the prefix \"pusher_\" or \"centrifugo_\".",
				"kind"),
		},
		callErrors: f.counterVec("app", "call_errors_total",
			"Number of failed application API calls, by error code.", "code"),
		callTime: f.histogram("app", "call_seconds",
			"Duration of application API calls, in seconds, measured from receipt of the request headers to the end "+
				"of the response.",
			prometheus.ExponentialBuckets(0.0001, 4, 10)),
		appMetrics: newAppMetrics(f),
		hooks: f.counterVec("hooks", "asked_total",
			"Number of hook requests, excluding cache hits. The kind is the hook's name.", "kind"),
		hooksRefused: f.counterVec("hooks", "refused_total",
			"Number of hook requests denied by the backend. The kind is the hook's name.", "kind"),
		hooksFailed: f.counterVec("hooks", "failed_total",
			"Number of hook requests that ended without a valid response. The kind is the hook's name.",
			"kind"),
		hookFailures: f.counterVec("hooks", "failures_total",
			"Number of hook requests that ended without a valid response, by reason.", "reason"),
		hookOutageAllowed: f.counter("hooks", "outage_allowed_total",
			"Number of failed hook requests that were treated as approved because hooks.outage is set to \"allow\"."),
		hookCacheHits: f.counterVec("hooks", "kept_total",
			"Number of hook requests served from the cache. The kind is the hook's name.", "kind"),
		hookTime: f.histogram("hooks", "ask_seconds",
			"Duration of hook requests, in seconds, excluding time spent queued in the node.",
			prometheus.ExponentialBuckets(0.0001, 4, 10)),
		requests: f.counterVec("telemetry", "requests_total",
			"Number of export requests sent to the OpenTelemetry collector. "+
				"The \"kind\" label is either \"metrics\" or \"traces\".",
			"kind"),
		requestsFailed: f.counterVec("telemetry", "failed_total",
			"Number of failed export requests to the OpenTelemetry collector. "+
				"The \"kind\" label is either \"metrics\" or \"traces\".",
			"kind"),
		spansSent: f.counter("telemetry", "spans_sent_total",
			"Number of spans accepted by the OpenTelemetry collector."),
		spansLost: f.counterVec("telemetry", "spans_dropped_total",
			"Number of spans dropped by the node or rejected by the OpenTelemetry collector, by reason.", "reason"),
		routed: f.counterVec("route", "calls_total",
			"Number of completed client RPCs to gRPC services, by the error code returned to the client. "+
				"Code 0 indicates success.",
			"code"),
		routeRejected: f.counterVec("route", "rejected_total",
			"Number of client RPCs rejected with error 503 because nats.max_requests or a route's max_in_flight "+
				"limit was reached.",
			"reason"),
		routeTime: f.histogram("route", "call_seconds",
			"Duration of client RPCs routed to gRPC services, in seconds. "+
				"A streaming RPC is measured until its stream ends.",
			prometheus.ExponentialBuckets(0.0001, 4, 10)),
		verifications: f.counterVec("auth", "verifications_total",
			"Number of token verifications. The \"reason\" label is the result.", "reason"),
		claimsOmitted: f.counter("auth", "claims_omitted_total",
			"Number of public claims (auth.public_claims) that were omitted because a valid token's public claims "+
				"exceeded 1 KiB in total."),
		canary: f.histogram("fabric", "canary_seconds",
			"Round-trip time of the test message that this node sends to itself through NATS, in seconds.",
			prometheus.ExponentialBuckets(0.00005, 4, 10)),
	}
	m.closed = make(map[cause.Code]prometheus.Counter, len(cause.All()))
	closed := f.counterVec("actors", "closed_total",
		"Number of client connections closed, by cause.",
		"cause")
	for _, row := range cause.All() {
		m.closed[row.Code] = closed.WithLabelValues(row.Name)
	}
	ended := f.counterVec("actors", "ended_total",
		"Number of client connections closed, by how they ended and which side ended them.", "ended_by")
	for i, row := range cause.Ends {
		m.ended[i] = ended.WithLabelValues(row.Name)
	}
	broken := f.counterVec("edge", "breaks_total",
		"Number of client TCP connections that failed, by the cause that eBPF observed in the kernel.", "reason")
	for i, row := range cause.Breaks {
		if row.Break != cause.BreakNone {
			m.tcpBreaks[i] = broken.WithLabelValues(row.Name)
		}
	}
	m.recoveries = make(map[ports.Recovery]prometheus.Counter, len(ports.Recoveries))
	recoveries := f.counterVec("actors", "recoveries_total",
		"Number of subscriptions that attempted to recover missed publications. The \"kind\" label is the result.",
		"kind")
	for _, how := range ports.Recoveries {
		m.recoveries[how] = recoveries.WithLabelValues(string(how))
	}
	m.refused = make(map[string]prometheus.Counter, len(admission.Refusals))
	refused := f.counterVec("edge", "refused_total", "Number of client handshakes rejected, by reason.", "reason")
	for _, refusal := range admission.Refusals {
		m.refused[refusal.Reason] = refused.WithLabelValues(refusal.Reason)
	}
	secured := f.counterVec("edge", "tls_handshakes_total",
		"Number of TLS handshakes completed with clients. "+
			"The \"kind\" label distinguishes full handshakes from those resumed with a session ticket.",
		"kind")
	m.tlsHandshakes = map[bool]prometheus.Counter{
		false: secured.WithLabelValues("full"),
		true:  secured.WithLabelValues("resumed"),
	}
	early := f.counterVec("edge", "early_data_total",
		"Number of handshakes that a load balancer received as TLS early data. The kind is \"taken\", or "+
			"\"refused\" (status 425) if the handshake included commands.",
		"kind")
	m.early = map[bool]prometheus.Counter{false: early.WithLabelValues("refused"), true: early.WithLabelValues("taken")}
	proofs := f.counterVec("edge", "stream_commands_total",
		"Number of HTTP requests that carried commands for an event stream (SSE). The kind is \"secret\", or "+
			"\"rejected\" if the stream's secret was wrong or missing.",
		"kind")
	m.proofs = make(map[sse.Proof]prometheus.Counter, len(sse.Proofs))
	for _, proof := range sse.Proofs {
		m.proofs[proof] = proofs.WithLabelValues(string(proof))
	}
	m.placements = make(map[transport.Decision]prometheus.Counter, len(transport.Decisions))
	placements := f.counterVec("edge", "placements_total",
		"Number of placement decisions made for connecting clients. The \"kind\" label is the outcome.",
		"kind")
	for _, how := range transport.Decisions {
		m.placements[how] = placements.WithLabelValues(string(how))
	}
	m.relaysOpened = make(map[transport.RelaySide]prometheus.Counter)
	m.relaysClosed = make(map[transport.RelaySide]prometheus.Counter)
	relaysOpened := f.counterVec("edge", "relays_opened_total",
		"Number of relayed client connections opened. The \"kind\" label is this node's role. "+
			"The entry node accepts the client's socket, and the home node hosts the session.",
		"kind")
	relaysClosed := f.counterVec("edge", "relays_closed_total",
		"Number of relayed client connections closed. The \"kind\" label is this node's role.",
		"kind")
	for _, side := range transport.RelaySides {
		m.relaysOpened[side] = relaysOpened.WithLabelValues(string(side))
		m.relaysClosed[side] = relaysClosed.WithLabelValues(string(side))
	}
	m.states = newStates(f)
	m.initSeries()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// initSeries creates the remaining labeled series with the value 0. Without an initial zero
// sample, rate() and the alerts based on it would miss the first event.
func (m *Metrics) initSeries() {
	commands := new(clientv1.ClientMessage).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range commands.Len() {
		m.commands.prepare(string(commands.Get(i).Name()))
	}
	m.commands.prepare("unknown")
	for _, code := range errorCodes {
		m.commandErrors.WithLabelValues(strconv.Itoa(code))
	}
	m.commandErrors.WithLabelValues("app")
	for _, method := range slices.Concat(api.Methods(), []string{api.AppendMethod}) {
		m.calls.prepare(method)
	}
	for _, code := range errorCodes {
		m.callErrors.WithLabelValues(strconv.Itoa(code))
	}
	for _, limit := range route.Limits {
		m.routeRejected.WithLabelValues(string(limit))
	}
	m.routed.WithLabelValues("0")
	for _, code := range errorCodes {
		m.routed.WithLabelValues(strconv.Itoa(code))
	}
	for _, reason := range hooks.Reasons {
		m.hookFailures.WithLabelValues(string(reason))
	}
	for _, hook := range hooks.Names {
		m.hooks.WithLabelValues(hook)
		m.hooksRefused.WithLabelValues(hook)
		m.hooksFailed.WithLabelValues(hook)
		m.hookCacheHits.WithLabelValues(hook)
	}
	for _, signal := range otlp.Signals {
		m.requests.WithLabelValues(string(signal))
		m.requestsFailed.WithLabelValues(string(signal))
	}
	for _, why := range otlp.Losses {
		m.spansLost.WithLabelValues(string(why))
	}
	for _, reason := range ports.DropReasons {
		m.dropped.WithLabelValues(string(reason))
	}
	for _, reason := range auth.Reasons() {
		m.verifications.WithLabelValues(reason.String())
	}
}

// errorCodes lists the error codes defined in the "Errors" section of PROTOCOL.md.
var errorCodes = [...]int{400, 401, 403, 404, 409, 410, 413, 429, 500, 503, 504}

// EnableExemplars makes the histograms attach sampled traces to their observations as exemplars.
// The node calls it if an OpenTelemetry collector is configured. It must be called before
// any value is recorded.
func (m *Metrics) EnableExemplars() { m.exemplars = true }

// factory creates metrics in the hawser namespace and registers them.
type factory struct{ registerer prometheus.Registerer }

func (f factory) counter(subsystem, name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{
		Namespace: namespace,
		Subsystem: subsystem,
		Name:      name,
		Help:      help,
	})
	f.registerer.MustRegister(c)
	return c
}

func (f factory) counterVec(subsystem, name, help, label string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace,
		Subsystem: subsystem,
		Name:      name,
		Help:      help,
	}, []string{label})
	f.registerer.MustRegister(c)
	return c
}

func (f factory) histogram(subsystem, name, help string, buckets []float64) prometheus.Histogram {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{
		Namespace: namespace,
		Subsystem: subsystem,
		Name:      name,
		Help:      help,
		Buckets:   buckets,
	})
	f.registerer.MustRegister(h)
	return h
}

// observe records d in h. If exemplars are enabled and the given traceparent value
// identifies a sampled trace, that trace is attached as an exemplar.
func (m *Metrics) observe(h prometheus.Histogram, d time.Duration, text string) {
	if m.exemplars {
		if c := trace.Parse(text); c.Sampled {
			h.(prometheus.ExemplarObserver).ObserveWithExemplar(d.Seconds(),
				prometheus.Labels{"trace_id": hex.EncodeToString(c.Trace[:]), "span_id": hex.EncodeToString(c.Span[:])})
			return
		}
	}
	h.Observe(d.Seconds())
}

// Opened implements ports.Recorder.
func (m *Metrics) Opened() {
	m.opened.Inc()
	m.states.recordTransition(session.Disconnected, session.Connecting, 0)
}

// Closed implements ports.Recorder.
func (m *Metrics) Closed(c cause.Code, end cause.End, lived time.Duration, traceparent string) {
	m.closed[cause.Of(c).Code].Inc()
	m.ended[end].Inc()
	m.observe(m.lifetime, lived, traceparent)
}

// RecordTCPBreak counts a failed client TCP connection by its cause.
func (m *Metrics) RecordTCPBreak(how cause.Break) { m.tcpBreaks[how].Inc() }

// Command implements ports.Recorder.
func (m *Metrics) Command(kind string) { m.commands.with(kind).Inc() }

// CommandError implements ports.Recorder.
func (m *Metrics) CommandError(code uint32) {
	label := "app" // backends can return any code, so all of their codes share one label value to limit cardinality
	if code < 600 {
		label = strconv.Itoa(int(code))
	}
	m.commandErrors.WithLabelValues(label).Inc()
}

// Delivered implements ports.Recorder.
func (m *Metrics) Delivered(conns, bytes int) {
	m.publications.Inc()
	m.fanout.Observe(float64(conns))
	m.deliveries.Add(float64(conns))
	m.deliveryBytes.Add(float64(bytes))
}

// Dropped implements ports.Recorder.
func (m *Metrics) Dropped(reason ports.DropReason, n int) {
	m.dropped.WithLabelValues(string(reason)).Add(float64(n))
}

// Recovered implements ports.Recorder.
func (m *Metrics) Recovered(how ports.Recovery) { m.recoveries[how].Inc() }

// HotEvicted implements ports.Recorder.
func (m *Metrics) HotEvicted(channels int) { m.evictions.Add(float64(channels)) }

// Refused implements transport.Recorder.
func (m *Metrics) Refused(r *admission.Refusal) {
	m.refused[r.Reason].Inc()
	if r.Reason == admission.RefuseEarly.Reason {
		m.early[false].Inc()
	}
}

// Secured implements transport.Recorder.
func (m *Metrics) Secured(resumed bool) { m.tlsHandshakes[resumed].Inc() }

// StreamCommand implements transport.Recorder.
func (m *Metrics) StreamCommand(p sse.Proof) { m.proofs[p].Inc() }

// Handshake implements transport.Recorder.
func (m *Metrics) Handshake(took time.Duration, early bool) {
	m.handshakes.Inc()
	if early {
		m.early[true].Inc()
	}
	m.handshakeTime.Observe(took.Seconds())
}

// Wrote implements transport.Recorder.
func (m *Metrics) Wrote(frames, bytes int, blocked bool) {
	m.writes.Inc()
	m.writtenFrames.Add(float64(frames))
	m.writtenBytes.Add(float64(bytes))
	if blocked {
		m.blocked.Inc()
	}
}

// Read implements transport.Recorder.
func (m *Metrics) Read(bytes int) {
	m.readMessages.Inc()
	m.readBytes.Add(float64(bytes))
}

// Placed implements transport.Recorder.
func (m *Metrics) Placed(how transport.Decision) { m.placements[how].Inc() }

// RelayOpened implements transport.Recorder.
func (m *Metrics) RelayOpened(side transport.RelaySide) { m.relaysOpened[side].Inc() }

// RelayClosed implements transport.Recorder.
func (m *Metrics) RelayClosed(side transport.RelaySide) { m.relaysClosed[side].Inc() }

// Relayed implements transport.Recorder.
func (m *Metrics) Relayed(bytes int) { m.relayedBytes.Add(float64(bytes)) }

// AppCallCompleted implements api.Recorder.
func (m *Metrics) AppCallCompleted(method string, code int, took time.Duration, traceparent string) {
	m.calls.with(method).Inc()
	m.observe(m.callTime, took, traceparent)
	if code >= 400 {
		m.callErrors.WithLabelValues(strconv.Itoa(code)).Inc()
	}
}

// HookCacheHit implements hooks.Recorder.
func (m *Metrics) HookCacheHit(hook string) { m.hookCacheHits.WithLabelValues(hook).Inc() }

// HookFailed implements hooks.Recorder.
func (m *Metrics) HookFailed(reason hooks.Reason, approved bool) {
	m.hookFailures.WithLabelValues(string(reason)).Inc()
	if approved {
		m.hookOutageAllowed.Inc()
	}
}

// HookCompleted implements hooks.Recorder.
func (m *Metrics) HookCompleted(hook string, o hooks.Outcome, took time.Duration) {
	m.hooks.WithLabelValues(hook).Inc()
	switch o {
	case hooks.Refused:
		m.hooksRefused.WithLabelValues(hook).Inc()
	case hooks.Failed:
		m.hooksFailed.WithLabelValues(hook).Inc()
	}
	m.hookTime.Observe(took.Seconds())
}

// RouteRejected counts an RPC that was rejected by a concurrency limit.
func (m *Metrics) RouteRejected(limit route.Limit) {
	m.routeRejected.WithLabelValues(string(limit)).Inc()
}

// RouteCompleted implements route.Recorder.
func (m *Metrics) RouteCompleted(code uint32, took time.Duration, traceparent string) {
	m.routed.WithLabelValues(strconv.Itoa(int(code))).Inc()
	m.observe(m.routeTime, took, traceparent)
}

// Exported implements otlp.Recorder.
func (m *Metrics) Exported(s otlp.Signal, taken bool) {
	m.requests.WithLabelValues(string(s)).Inc()
	if !taken {
		m.requestsFailed.WithLabelValues(string(s)).Inc()
	}
}

// SpansSent implements otlp.Recorder.
func (m *Metrics) SpansSent(n int) { m.spansSent.Add(float64(n)) }

// SpansLost implements otlp.Recorder.
func (m *Metrics) SpansLost(why otlp.Loss, n int) {
	m.spansLost.WithLabelValues(string(why)).Add(float64(n))
}

// Verified counts a token verification by its result. The node uses it as
// auth.Options.Observe.
func (m *Metrics) Verified(reason auth.Reason) {
	m.verifications.WithLabelValues(reason.String()).Inc()
}

// ClaimsOmitted counts public claims that were omitted because of the size limit. The node
// uses it as auth.Options.Omitted.
func (m *Metrics) ClaimsOmitted(claims int) { m.claimsOmitted.Add(float64(claims)) }

// Canary records the round-trip time of a test message (canary) through NATS. The node uses
// it as fabric.Config.OnCanary.
func (m *Metrics) Canary(rtt time.Duration) { m.canary.Observe(rtt.Seconds()) }

// AddAPIMethods reports the calls of a gateway's methods from the start.
func (m *Metrics) AddAPIMethods(methods []string) {
	for _, method := range methods {
		m.calls.WithLabelValues(method)
	}
}
