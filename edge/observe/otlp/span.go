package otlp

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	otlpv1 "hawser/proto/otlp/v1"
	"hawser/proto/trace"
)

// span is something that is under way. The zero value is not recorded.
type span struct {
	telemetry *Telemetry
	place     trace.Context
	above     trace.Context
	name      string
	kind      otlpv1.Span_Kind
	began     time.Time
}

// start begins a span below parent, which is a carrier, or in a new trace. Where that is not to be
// sampled the span is the zero value.
func (t *Telemetry) start(parent, name string, kind otlpv1.Span_Kind) span {
	above := trace.Parse(parent)
	place := t.cfg.Sampler.sample(above)
	if !place.IsValid() {
		return span{}
	}
	return span{telemetry: t, place: place, above: above, name: name, kind: kind, began: time.Now()}
}

// sample returns the place of a new span below above, or none if it is not to be recorded.
func (s Sampler) sample(above trace.Context) trace.Context {
	if above.IsValid() && s.Parent {
		if !above.Sampled {
			return trace.Context{}
		}
		return below(above)
	}
	id := rand.Uint64()
	if above.IsValid() {
		id = binary.BigEndian.Uint64(above.Trace[8:])
	}
	// The id of the trace decides, so that programs with the same ratio decide alike: its
	// last seven bytes are random, says the standard.
	const all = 1 << 56
	if float64(id&(all-1)) >= s.Ratio*all {
		return trace.Context{}
	}
	place := below(above)
	binary.BigEndian.PutUint64(place.Trace[8:], id)
	return place
}

// below returns the context of a new, sampled span: in the trace of above, with its flags and
// tracestate, or in a new trace.
func below(above trace.Context) trace.Context {
	place := trace.Context{Trace: above.Trace, Sampled: true, Random: above.Random, State: above.State}
	if !above.IsValid() {
		binary.BigEndian.PutUint64(place.Trace[:], rand.Uint64()|1) // never all zero
		binary.BigEndian.PutUint64(place.Trace[8:], rand.Uint64())
	}
	binary.BigEndian.PutUint64(place.Span[:], rand.Uint64()|1)
	return place
}

// carrier returns the trace context for the next program.
func (s span) carrier() string { return s.place.Carrier() }

// flagsRemoteParent are the bits of Span.flags that say that the parent span is known to be
// in another process.
const flagsRemoteParent = 0x100 | 0x200

// newRecord returns a span for export with the ids, the flags and the tracestate of place.
// above is its parent, if it is valid.
func newRecord(above, place trace.Context) *otlpv1.Span {
	record := &otlpv1.Span{TraceId: place.Trace[:], SpanId: place.Span[:], TraceState: place.State, Flags: 1}
	if place.Random {
		record.Flags |= 2 // the low byte has the flags of W3C Trace Context
	}
	if above.IsValid() {
		record.ParentSpanId = above.Span[:]
		record.Flags |= flagsRemoteParent
	}
	return record
}

// end records s, as failed with an err.
func (s span) end(err error, about ...*otlpv1.KeyValue) {
	if s.telemetry == nil {
		return
	}
	record := newRecord(s.above, s.place)
	record.Name, record.Kind, record.Attributes = s.name, s.kind, about
	record.StartTimeUnixNano, record.EndTimeUnixNano = nanos(s.began), nanos(time.Now())
	if err != nil {
		record.Status = &otlpv1.SpanStatus{Code: otlpv1.SpanStatus_CODE_ERROR, Message: err.Error()}
	}
	s.telemetry.add(record)
}
