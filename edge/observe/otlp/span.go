package otlp

import (
	"encoding/binary"
	"math/rand/v2"
	"time"

	otlpv1 "hawser/proto/otlp/v1"
	"hawser/proto/trace"
)

// span is an operation in progress. The zero value represents a span that is not sampled.
type span struct {
	telemetry *Telemetry
	spanCtx   trace.Context
	parent    trace.Context
	name      string
	kind      otlpv1.Span_Kind
	began     time.Time
}

// startSpan starts a child of the span that the "carrier" argument identifies. If that
// argument is not a valid trace context, a new trace is started. If the trace is not
// sampled, the result is the zero value.
func (t *Telemetry) startSpan(carrier, name string, kind otlpv1.Span_Kind) span {
	parent := trace.Parse(carrier)
	spanCtx := t.cfg.Sampler.sample(parent)
	if !spanCtx.IsValid() {
		return span{}
	}
	return span{telemetry: t, spanCtx: spanCtx, parent: parent, name: name, kind: kind, began: time.Now()}
}

// sample returns the context for a new child span of parent. It returns the zero Context if
// the span is not sampled.
func (s Sampler) sample(parent trace.Context) trace.Context {
	if parent.IsValid() && s.Parent {
		if !parent.Sampled {
			return trace.Context{}
		}
		return newChildContext(parent)
	}
	id := rand.Uint64()
	if parent.IsValid() {
		id = binary.BigEndian.Uint64(parent.Trace[8:])
	}
	// Base the decision on the trace ID, so that all programs with the same ratio sample
	// the same traces. W3C Trace Context specifies that the last seven bytes of the ID are
	// random.
	const all = 1 << 56
	if float64(id&(all-1)) >= s.Ratio*all {
		return trace.Context{}
	}
	spanCtx := newChildContext(parent)
	binary.BigEndian.PutUint64(spanCtx.Trace[8:], id)
	return spanCtx
}

// newChildContext returns the context for a new sampled span. If parent is valid, the span
// inherits its trace ID, flags and tracestate. Otherwise, the span starts a new trace.
func newChildContext(parent trace.Context) trace.Context {
	spanCtx := trace.Context{Trace: parent.Trace, Sampled: true, Random: parent.Random, State: parent.State}
	if !parent.IsValid() {
		binary.BigEndian.PutUint64(spanCtx.Trace[:], rand.Uint64()|1) // an all-zero ID is invalid
		binary.BigEndian.PutUint64(spanCtx.Trace[8:], rand.Uint64())
	}
	binary.BigEndian.PutUint64(spanCtx.Span[:], rand.Uint64()|1)
	return spanCtx
}

// carrier returns the trace context to propagate downstream.
func (s span) carrier() string { return s.spanCtx.Carrier() }

// flagsRemoteParent holds the bits of Span.flags that indicate that the parent span belongs
// to another process.
const flagsRemoteParent = 0x100 | 0x200

// newRecord returns an OTLP span with the IDs, flags and tracestate of spanCtx. If parent
// is valid, it becomes the span's parent.
func newRecord(parent, spanCtx trace.Context) *otlpv1.Span {
	record := &otlpv1.Span{TraceId: spanCtx.Trace[:], SpanId: spanCtx.Span[:], TraceState: spanCtx.State, Flags: 1}
	if spanCtx.Random {
		record.Flags |= 2 // the low byte holds the W3C Trace Context flags
	}
	if parent.IsValid() {
		record.ParentSpanId = parent.Span[:]
		record.Flags |= flagsRemoteParent
	}
	return record
}

// end finishes the span and queues it for export. If err is not nil, the span is marked as
// failed.
func (s span) end(err error, attrs ...*otlpv1.KeyValue) {
	if s.telemetry == nil {
		return
	}
	record := newRecord(s.parent, s.spanCtx)
	record.Name, record.Kind, record.Attributes = s.name, s.kind, attrs
	record.StartTimeUnixNano, record.EndTimeUnixNano = unixNanos(s.began), unixNanos(time.Now())
	if err != nil {
		record.Status = &otlpv1.SpanStatus{Code: otlpv1.SpanStatus_CODE_ERROR, Message: err.Error()}
	}
	s.telemetry.enqueueSpan(record)
}
