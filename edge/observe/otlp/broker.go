package otlp

import (
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	otlpv1 "hawser/proto/otlp/v1"
	"hawser/proto/trace"
)

// Broker wraps a ports.Broker and records spans for the publications and RPCs that clients
// send.
type Broker struct {
	ports.Broker
	telemetry *Telemetry
}

// Broker returns a wrapper around b that records spans. It returns b unchanged if tracing
// is disabled.
func (t *Telemetry) Broker(b ports.Broker) ports.Broker {
	if !t.tracingEnabled() {
		return b
	}
	return &Broker{b, t}
}

// PublishChannel implements ports.Broker. The span ends when the publication is accepted or
// fails.
func (b *Broker) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	s := b.telemetry.startSpan(trace.Join(p.Traceparent, p.Tracestate), "publish", otlpv1.Span_KIND_PRODUCER)
	if s.telemetry == nil {
		b.Broker.PublishChannel(tenant, p, done)
		return
	}
	p.Traceparent, p.Tracestate = trace.Split(s.carrier())
	b.Broker.PublishChannel(tenant, p, func(at *clientv1.Position, err error) {
		s.end(err, stringAttr(keyTenant, tenant), stringAttr(keyChannel, p.Channel))
		done(at, err)
	})
}

// PublishApp implements ports.Broker.
func (b *Broker) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	s := b.telemetry.startSpan(trace.Join(p.Traceparent, p.Tracestate), "publish", otlpv1.Span_KIND_PRODUCER)
	if s.telemetry != nil {
		p.Traceparent, p.Tracestate = trace.Split(s.carrier())
	}
	b.Broker.PublishApp(tenant, p, session, func(err error) {
		s.end(err, stringAttr(keyTenant, tenant), stringAttr(keyChannel, p.Channel), stringAttr(keySession, session))
		done(err)
	})
}

// Request implements ports.Broker. The span ends when the response arrives.
func (b *Broker) Request(tenant, method, user, session, path, carrier string, data []byte, done func([]byte, error)) {
	s := b.telemetry.startSpan(carrier, "rpc", otlpv1.Span_KIND_CLIENT)
	if s.telemetry == nil {
		b.Broker.Request(tenant, method, user, session, path, carrier, data, done)
		return
	}
	b.Broker.Request(tenant, method, user, session, path, s.carrier(), data, func(answer []byte, err error) {
		s.end(err, stringAttr(keyTenant, tenant), stringAttr("rpc.method", method), stringAttr(keySession, session))
		done(answer, err)
	})
}

// Deliver passes on a publication received from NATS. It calls the given callback with the
// trace context to send to subscribers. It records a span if the publication's trace is
// sampled. A publication without a trace context does not start a new trace.
func (t *Telemetry) Deliver(tenant, channel, carrier string, next func(carrier string)) {
	if carrier == "" || !t.tracingEnabled() {
		next(carrier)
		return
	}
	s := t.startSpan(carrier, "deliver", otlpv1.Span_KIND_CONSUMER)
	if s.telemetry != nil {
		carrier = s.carrier()
	}
	next(carrier)
	s.end(nil, stringAttr(keyTenant, tenant), stringAttr(keyChannel, channel))
}

// Span attribute keys.
const (
	keyTenant  = "hawser.tenant"
	keySession = "hawser.session"
	keyChannel = "messaging.destination.name"
)

// tracingEnabled reports whether spans are exported. The receiver may be nil.
func (t *Telemetry) tracingEnabled() bool { return t != nil && t.cfg.Traces.URL != "" }
