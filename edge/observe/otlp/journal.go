package otlp

import (
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	otlpv1 "hawser/proto/otlp/v1"
	"hawser/proto/trace"
)

// Journal makes a span of a connection that has ended: where it is sampled, and always
// where the end was not normal. The span is made of the times that the account has
// anyway, so that a connection costs nothing while it is open.
type Journal struct {
	telemetry *Telemetry
	next      ports.Journal // nil: no accounts are kept
}

var _ ports.Journal = (*Journal)(nil)

// Journal returns j with spans for its connections. Without spans it is j.
func (t *Telemetry) Journal(j ports.Journal) ports.Journal {
	if !t.traces() {
		return j
	}
	return &Journal{t, j}
}

// unsampled is the account of a connection without a trace, where no journal is kept.
type unsampled struct{}

// sampled is the account of a connection whose client has it in a trace.
type sampled struct {
	above   trace.Context
	account ports.Account
}

// Open implements actors.Journal.
func (j *Journal) Open(o ports.Opening, done func(error)) ports.Account {
	if o.Restores != nil {
		return j.restore(o, done)
	}
	var account ports.Account
	if j.next != nil {
		account = j.next.Open(o, done)
	} else {
		done(nil)
	}
	if above := trace.Parse(o.Trace); above.IsValid() {
		return &sampled{above, account}
	}
	if account == nil {
		return unsampled{}
	}
	return account
}

// restore passes on the restoration of an account. The connection keeps its one span.
func (j *Journal) restore(o ports.Opening, done func(error)) ports.Account {
	own := o.Restores
	if s, ok := own.(*sampled); ok {
		o.Restores = s.account
	}
	if _, none := o.Restores.(unsampled); none || o.Restores == nil {
		done(nil)
	} else {
		j.next.Open(o, done)
	}
	return own
}

// Closed implements actors.Journal.
func (j *Journal) Closed(a ports.Account, c ports.Closing) (traceparent string) {
	var above trace.Context
	if s, ok := a.(*sampled); ok {
		above, a = s.above, s.account
	}
	if _, none := a.(unsampled); !none && a != nil {
		j.next.Closed(a, c)
	}
	normal := !j.telemetry.deps.Lost(c.Code)
	place := j.telemetry.cfg.Sampler.sample(above)
	switch {
	case !place.IsValid() && normal:
		return ""
	case !place.IsValid():
		if !above.Sampled {
			above = trace.Context{} // the client's trace is not recorded, so the span starts its own
		}
		place = below(above)
	}
	return j.record(above, place, c, normal)
}

// record makes the span. It is apart from Closed, as what it refers to is allocated.
func (j *Journal) record(above, place trace.Context, c ports.Closing, normal bool) (traceparent string) {
	row, now := cause.Of(c.Code), time.Now()
	span := newRecord(above, place)
	span.Name, span.Kind = "connection", otlpv1.Span_KIND_SERVER
	span.StartTimeUnixNano, span.EndTimeUnixNano = nanos(now.Add(-c.Lived)), nanos(now)
	span.Attributes = []*otlpv1.KeyValue{text(keyTenant, c.Tenant), text(keySession, c.Session), number("hawser.generation", int64(c.Generation)),
		text("hawser.cause", row.Name), number("hawser.close_code", int64(row.Code)), text("hawser.ended_by", c.End.String())}
	if !normal {
		span.Status = &otlpv1.SpanStatus{Code: otlpv1.SpanStatus_CODE_ERROR, Message: row.Sentence}
	}
	j.telemetry.add(span)
	return place.String()
}
