package metrics

import (
	"encoding/hex"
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

// Metrics counts for one node. Its methods may be called from any goroutine.
type Metrics struct {
	exemplars bool // immutable after NameTraces

	opened        prometheus.Counter
	closed        map[cause.Code]prometheus.Counter // complete; read only after New
	ended         [len(cause.Ends)]prometheus.Counter
	lifetime      prometheus.Histogram
	commands      *prometheus.CounterVec
	commandErrors *prometheus.CounterVec
	publications  prometheus.Counter
	fanout        prometheus.Histogram
	deliveries    prometheus.Counter
	deliveryBytes prometheus.Counter
	dropped       *prometheus.CounterVec
	recoveries    map[ports.Recovery]prometheus.Counter // complete; read only after New
	states        *states
	evictions     prometheus.Counter

	handshakes    prometheus.Counter
	handshakeTime prometheus.Histogram
	secured       map[bool]prometheus.Counter      // by whether a session was resumed; complete, read only after New
	proofs        map[sse.Proof]prometheus.Counter // complete; read only after New
	early         map[bool]prometheus.Counter      // by whether it was taken; complete, read only after New
	refused       map[string]prometheus.Counter    // complete; read only after New
	writes        prometheus.Counter
	writtenFrames prometheus.Counter
	writtenBytes  prometheus.Counter
	blocked       prometheus.Counter
	broken        [len(cause.Breaks)]prometheus.Counter
	readMessages  prometheus.Counter
	readBytes     prometheus.Counter
	placements    map[transport.Decision]prometheus.Counter  // complete; read only after New
	relaysOpened  map[transport.RelaySide]prometheus.Counter // complete; read only after New
	relaysClosed  map[transport.RelaySide]prometheus.Counter // complete; read only after New
	relayedBytes  prometheus.Counter

	calls      *prometheus.CounterVec
	callErrors *prometheus.CounterVec
	callTime   prometheus.Histogram
	appMetrics

	hooks, hooksRefused, hooksFailed, hooksKept *prometheus.CounterVec
	hookTime                                    prometheus.Histogram
	hookFailures                                *prometheus.CounterVec
	hookOutageAllowed                           prometheus.Counter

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

// New registers every metric on r. Call Watch for the gauges.
func New(r prometheus.Registerer) *Metrics {
	f := factory{r}
	m := &Metrics{
		opened:            f.counter("actors", "opened_total", "Connections accepted and upgraded."),
		lifetime:          f.histogram("actors", "lifetime_seconds", "Life of closed connections, in seconds.", prometheus.ExponentialBuckets(0.1, 4, 12)),
		commands:          f.counters("actors", "commands_total", "Commands received, by kind.", "kind"),
		commandErrors:     f.counters("actors", "command_errors_total", "Commands answered with an error, by code; an application's own codes count as app.", "code"),
		publications:      f.counter("actors", "publications_total", "Publications fanned out, counted once per shard with listeners."),
		fanout:            f.histogram("actors", "fanout_connections", "Connections one publication went to, per shard.", prometheus.ExponentialBuckets(1, 4, 10)),
		deliveries:        f.counter("actors", "deliveries_total", "Publications queued to connections."),
		deliveryBytes:     f.counter("actors", "delivery_bytes_total", "Bytes of publications queued to connections, frame headers included."),
		dropped:           f.counters("actors", "dropped_total", "Frames not delivered, by reason.", "reason"),
		evictions:         f.counter("actors", "hot_evictions_total", "Hot buffers of channels that gave way to edge.hot_total_bytes; a resume then asks NATS."),
		handshakes:        f.counter("edge", "handshakes_total", "WebSocket handshakes completed."),
		handshakeTime:     f.histogram("edge", "handshake_seconds", "Time from accept to the 101 response, in seconds.", prometheus.ExponentialBuckets(0.0001, 4, 10)),
		writes:            f.counter("edge", "writes_total", "Write system calls."),
		writtenFrames:     f.counter("edge", "written_frames_total", "Frames offered to those writes; divide by writes_total for the coalescing."),
		writtenBytes:      f.counter("edge", "written_bytes_total", "Bytes written, before TLS."),
		blocked:           f.counter("edge", "blocked_writes_total", "Writes that the socket did not take whole, since the client reads slowly."),
		readMessages:      f.counter("edge", "read_messages_total", "Data messages read."),
		readBytes:         f.counter("edge", "read_bytes_total", "Bytes of data messages read."),
		relayedBytes:      f.counter("edge", "relayed_bytes_total", "Bytes passed on for clients whose home is another node, both directions."),
		calls:             f.counters("app", "calls_total", "API calls by HTTP, gRPC and NATS, by method.", "kind"),
		callErrors:        f.counters("app", "call_errors_total", "API calls that failed, by error code.", "code"),
		callTime:          f.histogram("app", "call_seconds", "Duration of API calls, from the request headers to the end of the response, in seconds.", prometheus.ExponentialBuckets(0.0001, 4, 10)),
		appMetrics:        newAppMetrics(f),
		hooks:             f.counters("hooks", "asked_total", "Hook requests that were not answered from the cache, by hook.", "kind"),
		hooksRefused:      f.counters("hooks", "refused_total", "Hook requests that the application refused, by hook.", "kind"),
		hooksFailed:       f.counters("hooks", "failed_total", "Hook requests that ended without a valid response, by hook.", "kind"),
		hookFailures:      f.counters("hooks", "failures_total", "Hook requests that ended without a valid response, by reason.", "reason"),
		hookOutageAllowed: f.counter("hooks", "outage_allowed_total", "Failed hook requests that were approved because hooks.outage is allow."),
		hooksKept:         f.counters("hooks", "kept_total", "Hook requests that were answered from the cache, by hook.", "kind"),
		hookTime:          f.histogram("hooks", "ask_seconds", "Duration of hook requests, without the time that they waited in the node, in seconds.", prometheus.ExponentialBuckets(0.0001, 4, 10)),
		requests:          f.counters("telemetry", "requests_total", "Requests to the OpenTelemetry collector, by signal.", "kind"),
		requestsFailed:    f.counters("telemetry", "failed_total", "Those of requests_total that the collector did not take.", "kind"),
		spansSent:         f.counter("telemetry", "spans_sent_total", "Spans that the collector has taken."),
		spansLost:         f.counters("telemetry", "spans_dropped_total", "Spans that it has not, by reason.", "reason"),
		routed:            f.counters("route", "calls_total", "Calls of clients to gRPC services that have ended, by the code of the error that the client got; 0 is none.", "code"),
		routeRejected:     f.counters("route", "rejected_total", "Rpc calls rejected with error 503 by max_in_flight of a route or by nats.max_requests, by the limit that was reached: the total, or the share of a user, of anonymous clients or of a tenant.", "reason"),
		routeTime:         f.histogram("route", "call_seconds", "Time until such a call has ended, in seconds; a stream may last.", prometheus.ExponentialBuckets(0.0001, 4, 10)),
		verifications:     f.counters("auth", "verifications_total", "Tokens judged, by outcome.", "reason"),
		claimsOmitted:     f.counter("auth", "claims_omitted_total", "Claims of good tokens left out of auth.public_claims, as all of a token have at most 1 KiB together."),
		canary:            f.histogram("fabric", "canary_seconds", "Round trip of the node's canary through NATS, in seconds.", prometheus.ExponentialBuckets(0.00005, 4, 10)),
	}
	m.closed = make(map[cause.Code]prometheus.Counter, len(cause.All()))
	closed := f.counters("actors", "closed_total", "Connections closed, by cause; opened_total is this plus the connections gauge.", "cause")
	for _, row := range cause.All() {
		m.closed[row.Code] = closed.WithLabelValues(row.Name)
	}
	ended := f.counters("actors", "ended_total", "Connections closed, by which side ended them and how.", "ended_by")
	for i, row := range cause.Ends {
		m.ended[i] = ended.WithLabelValues(row.Name)
	}
	broken := f.counters("edge", "breaks_total", "Clients' TCP connections that broke, by what the kernel saw with eBPF.", "reason")
	for i, row := range cause.Breaks {
		if row.Break != cause.BreakNone {
			m.broken[i] = broken.WithLabelValues(row.Name)
		}
	}
	m.recoveries = make(map[ports.Recovery]prometheus.Counter, len(ports.Recoveries))
	recoveries := f.counters("actors", "recoveries_total", "Subscriptions with a position to go on from, by how they were answered.", "kind")
	for _, how := range ports.Recoveries {
		m.recoveries[how] = recoveries.WithLabelValues(string(how))
	}
	m.refused = make(map[string]prometheus.Counter, len(admission.Refusals))
	refused := f.counters("edge", "refused_total", "Handshakes turned down, by reason.", "reason")
	for _, refusal := range admission.Refusals {
		m.refused[refusal.Reason] = refused.WithLabelValues(refusal.Reason)
	}
	secured := f.counters("edge", "tls_handshakes_total", "TLS handshakes that this node completed with clients: full, or resumed by a session ticket.", "kind")
	m.secured = map[bool]prometheus.Counter{false: secured.WithLabelValues("full"), true: secured.WithLabelValues("resumed")}
	early := f.counters("edge", "early_data_total", "Handshakes that a balancer got as TLS early data: taken, or refused with 425, as they came with commands.", "kind")
	m.early = map[bool]prometheus.Counter{false: early.WithLabelValues("refused"), true: early.WithLabelValues("taken")}
	proofs := f.counters("edge", "stream_commands_total", "Requests with commands for event streams: accepted with the stream's secret, accepted with only its name, or rejected for a wrong or missing secret.", "kind")
	m.proofs = make(map[sse.Proof]prometheus.Counter, len(sse.Proofs))
	for _, proof := range sse.Proofs {
		m.proofs[proof] = proofs.WithLabelValues(string(proof))
	}
	m.placements = make(map[transport.Decision]prometheus.Counter, len(transport.Decisions))
	placements := f.counters("edge", "placements_total", "Clients whose home was looked for, by what came of it.", "kind")
	for _, how := range transport.Decisions {
		m.placements[how] = placements.WithLabelValues(string(how))
	}
	m.relaysOpened, m.relaysClosed = make(map[transport.RelaySide]prometheus.Counter), make(map[transport.RelaySide]prometheus.Counter)
	relaysOpened := f.counters("edge", "relays_opened_total", "Relayed clients, counted on the node they connected to (entry) and on their home.", "kind")
	relaysClosed := f.counters("edge", "relays_closed_total", "Those of relays_opened_total that have ended; the rest is up.", "kind")
	for _, side := range transport.RelaySides {
		m.relaysOpened[side], m.relaysClosed[side] = relaysOpened.WithLabelValues(string(side)), relaysClosed.WithLabelValues(string(side))
	}
	m.states = newStates(f)
	m.beginAtZero()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// beginAtZero makes the series of the other labels: a rate, and an alarm on it,
// sees the first event only where a 0 was before.
func (m *Metrics) beginAtZero() {
	commands := new(clientv1.ClientMessage).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	for i := range commands.Len() {
		m.commands.WithLabelValues(string(commands.Get(i).Name()))
	}
	m.commands.WithLabelValues("unknown")
	for _, code := range errorCodes {
		m.commandErrors.WithLabelValues(strconv.Itoa(code))
	}
	m.commandErrors.WithLabelValues("app")
	for _, method := range api.Methods() {
		m.calls.WithLabelValues(method)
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
		m.hooksKept.WithLabelValues(hook)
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

// errorCodes are those of PROTOCOL.md, "Errors".
var errorCodes = [...]int{400, 401, 403, 404, 409, 413, 429, 500, 503, 504}

// NameTraces has histograms name sampled traces for their values. It is called before
// anything is counted, where there is a collector for traces or metrics.
func (m *Metrics) NameTraces() { m.exemplars = true }

// factory registers metrics under our names.
type factory struct{ registerer prometheus.Registerer }

func (f factory) counter(room, name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: namespace, Subsystem: room, Name: name, Help: help})
	f.registerer.MustRegister(c)
	return c
}

func (f factory) counters(room, name, help, label string) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: namespace, Subsystem: room, Name: name, Help: help}, []string{label})
	f.registerer.MustRegister(c)
	return c
}

func (f factory) histogram(room, name, help string, buckets []float64) prometheus.Histogram {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: namespace, Subsystem: room, Name: name, Help: help, Buckets: buckets})
	f.registerer.MustRegister(h)
	return h
}

// observe counts a duration. Where text is the traceparent of a sampled trace, the
// histogram names it, where that is wanted: an exemplar.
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

// Opened implements actors.Recorder.
func (m *Metrics) Opened() {
	m.opened.Inc()
	m.states.enter(session.Disconnected, session.Connecting, 0)
}

// Closed implements actors.Recorder.
func (m *Metrics) Closed(c cause.Code, end cause.End, lived time.Duration, place string) {
	m.closed[cause.Of(c).Code].Inc()
	m.ended[end].Inc()
	m.observe(m.lifetime, lived, place)
}

// Broke counts a client's TCP connection that something broke.
func (m *Metrics) Broke(how cause.Break) { m.broken[how].Inc() }

// Command implements actors.Recorder.
func (m *Metrics) Command(kind string) { m.commands.WithLabelValues(kind).Inc() }

// CommandError implements actors.Recorder.
func (m *Metrics) CommandError(code uint32) {
	label := "app" // any number may come from an application's rpc
	if code < 600 {
		label = strconv.Itoa(int(code))
	}
	m.commandErrors.WithLabelValues(label).Inc()
}

// Delivered implements actors.Recorder.
func (m *Metrics) Delivered(conns, bytes int) {
	m.publications.Inc()
	m.fanout.Observe(float64(conns))
	m.deliveries.Add(float64(conns))
	m.deliveryBytes.Add(float64(bytes))
}

// Dropped implements actors.Recorder.
func (m *Metrics) Dropped(reason ports.DropReason, n int) {
	m.dropped.WithLabelValues(string(reason)).Add(float64(n))
}

// Recovered implements actors.Recorder.
func (m *Metrics) Recovered(how ports.Recovery) { m.recoveries[how].Inc() }

// HotEvicted implements actors.Recorder.
func (m *Metrics) HotEvicted(channels int) { m.evictions.Add(float64(channels)) }

// Refused implements edge.Recorder.
func (m *Metrics) Refused(r *admission.Refusal) {
	m.refused[r.Reason].Inc()
	if r.Reason == admission.RefuseEarly.Reason {
		m.early[false].Inc()
	}
}

// Secured implements edge.Recorder.
func (m *Metrics) Secured(resumed bool) { m.secured[resumed].Inc() }

// StreamCommand implements edge.Recorder.
func (m *Metrics) StreamCommand(p sse.Proof) { m.proofs[p].Inc() }

// Handshake implements edge.Recorder.
func (m *Metrics) Handshake(took time.Duration, early bool) {
	m.handshakes.Inc()
	if early {
		m.early[true].Inc()
	}
	m.handshakeTime.Observe(took.Seconds())
}

// Wrote implements edge.Recorder.
func (m *Metrics) Wrote(frames, bytes int, blocked bool) {
	m.writes.Inc()
	m.writtenFrames.Add(float64(frames))
	m.writtenBytes.Add(float64(bytes))
	if blocked {
		m.blocked.Inc()
	}
}

// Read implements edge.Recorder.
func (m *Metrics) Read(bytes int) {
	m.readMessages.Inc()
	m.readBytes.Add(float64(bytes))
}

// Placed implements edge.Recorder.
func (m *Metrics) Placed(how transport.Decision) { m.placements[how].Inc() }

// RelayOpened implements edge.Recorder.
func (m *Metrics) RelayOpened(side transport.RelaySide) { m.relaysOpened[side].Inc() }

// RelayClosed implements edge.Recorder.
func (m *Metrics) RelayClosed(side transport.RelaySide) { m.relaysClosed[side].Inc() }

// Relayed implements edge.Recorder.
func (m *Metrics) Relayed(bytes int) { m.relayedBytes.Add(float64(bytes)) }

// Called implements app.Recorder.
func (m *Metrics) Called(method string, code int, took time.Duration, place string) {
	m.calls.WithLabelValues(method).Inc()
	m.observe(m.callTime, took, place)
	if code >= 400 {
		m.callErrors.WithLabelValues(strconv.Itoa(code)).Inc()
	}
}

// Kept implements hooks.Recorder.
func (m *Metrics) Kept(hook string) { m.hooksKept.WithLabelValues(hook).Inc() }

// HookFailed implements hooks.Recorder.
func (m *Metrics) HookFailed(reason hooks.Reason, approved bool) {
	m.hookFailures.WithLabelValues(string(reason)).Inc()
	if approved {
		m.hookOutageAllowed.Inc()
	}
}

// Asked implements hooks.Recorder.
func (m *Metrics) Asked(hook string, o hooks.Outcome, took time.Duration) {
	m.hooks.WithLabelValues(hook).Inc()
	switch o {
	case hooks.Refused:
		m.hooksRefused.WithLabelValues(hook).Inc()
	case hooks.Failed:
		m.hooksFailed.WithLabelValues(hook).Inc()
	}
	m.hookTime.Observe(took.Seconds())
}

// RouteRejected counts an rpc that exceeded a limit on concurrent calls.
func (m *Metrics) RouteRejected(limit route.Limit) {
	m.routeRejected.WithLabelValues(string(limit)).Inc()
}

// Routed implements route.Recorder.
func (m *Metrics) Routed(code uint32, took time.Duration, place string) {
	m.routed.WithLabelValues(strconv.Itoa(int(code))).Inc()
	m.observe(m.routeTime, took, place)
}

// Exported implements telemetry.Recorder.
func (m *Metrics) Exported(s otlp.Signal, taken bool) {
	m.requests.WithLabelValues(string(s)).Inc()
	if !taken {
		m.requestsFailed.WithLabelValues(string(s)).Inc()
	}
}

// SpansSent implements telemetry.Recorder.
func (m *Metrics) SpansSent(n int) { m.spansSent.Add(float64(n)) }

// SpansLost implements telemetry.Recorder.
func (m *Metrics) SpansLost(why otlp.Loss, n int) {
	m.spansLost.WithLabelValues(string(why)).Add(float64(n))
}

// Verified counts a judged token; it is auth's Options.Observe.
func (m *Metrics) Verified(reason auth.Reason) {
	m.verifications.WithLabelValues(reason.String()).Inc()
}

// ClaimsOmitted counts claims that were too long to be public; it is auth's
// Options.Omitted.
func (m *Metrics) ClaimsOmitted(claims int) { m.claimsOmitted.Add(float64(claims)) }

// Canary counts a canary that came back; it is fabric's Config.OnCanary.
func (m *Metrics) Canary(rtt time.Duration) { m.canary.Observe(rtt.Seconds()) }
