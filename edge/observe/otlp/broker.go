package otlp

import (
	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	otlpv1 "hawser/proto/otlp/v1"
	"hawser/proto/trace"
)

// Broker makes spans of what clients publish and call.
type Broker struct {
	ports.Broker
	telemetry *Telemetry
}

// Broker returns b with spans. Without spans it is b.
func (t *Telemetry) Broker(b ports.Broker) ports.Broker {
	if !t.traces() {
		return b
	}
	return &Broker{b, t}
}

// PublishChannel implements actors.Broker. The span ends when the publication is accepted.
func (b *Broker) PublishChannel(tenant string, p *clientv1.Publication, done func(error)) {
	s := b.telemetry.start(trace.Join(p.Traceparent, p.Tracestate), "publish", otlpv1.Span_KIND_PRODUCER)
	if s.telemetry == nil {
		b.Broker.PublishChannel(tenant, p, done)
		return
	}
	p.Traceparent, p.Tracestate = trace.Split(s.carrier())
	b.Broker.PublishChannel(tenant, p, func(err error) {
		s.end(err, text(keyTenant, tenant), text(keyChannel, p.Channel))
		done(err)
	})
}

// PublishApp implements actors.Broker.
func (b *Broker) PublishApp(tenant string, p *clientv1.Publication, session string, done func(error)) {
	s := b.telemetry.start(trace.Join(p.Traceparent, p.Tracestate), "publish", otlpv1.Span_KIND_PRODUCER)
	if s.telemetry != nil {
		p.Traceparent, p.Tracestate = trace.Split(s.carrier())
	}
	b.Broker.PublishApp(tenant, p, session, func(err error) {
		s.end(err, text(keyTenant, tenant), text(keyChannel, p.Channel), text(keySession, session))
		done(err)
	})
}

// Request implements actors.Broker. The span ends with the answer.
func (b *Broker) Request(tenant, method, user, session, path, carrier string, data []byte, done func([]byte, error)) {
	s := b.telemetry.start(carrier, "rpc", otlpv1.Span_KIND_CLIENT)
	if s.telemetry == nil {
		b.Broker.Request(tenant, method, user, session, path, carrier, data, done)
		return
	}
	b.Broker.Request(tenant, method, user, session, path, s.carrier(), data, func(answer []byte, err error) {
		s.end(err, text(keyTenant, tenant), text("rpc.method", method), text(keySession, session))
		done(answer, err)
	})
}

// Deliver makes a span of a publication that NATS has brought, where its trace is sampled;
// no trace begins here. next delivers it, with the trace context for subscribers.
func (t *Telemetry) Deliver(tenant, channel, carrier string, next func(carrier string)) {
	if carrier == "" || !t.traces() {
		next(carrier)
		return
	}
	s := t.start(carrier, "deliver", otlpv1.Span_KIND_CONSUMER)
	if s.telemetry != nil {
		carrier = s.carrier()
	}
	next(carrier)
	s.end(nil, text(keyTenant, tenant), text(keyChannel, channel))
}

// Names of attributes.
const (
	keyTenant  = "hawser.tenant"
	keySession = "hawser.session"
	keyChannel = "messaging.destination.name"
)

// traces reports whether there are spans; t may be nil.
func (t *Telemetry) traces() bool { return t != nil && t.cfg.Traces.URL != "" }
