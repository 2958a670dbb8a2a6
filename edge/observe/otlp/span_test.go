package otlp

import (
	"bytes"
	"testing"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

const (
	callerIDs   = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331"
	callerState = "vendor=a,ot=th:8"
)

// nextHop is a fake broker and router that records the trace context of the last call.
type nextHop struct {
	ports.Broker
	ports.Router
	carrier string
}

func (n *nextHop) PublishChannel(_ string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	n.carrier = trace.Join(p.Traceparent, p.Tracestate)
	done(nil, nil)
}

func (n *nextHop) Request(_, _, _, _, _, carrier string, _ []byte, done func([]byte, error)) {
	n.carrier = carrier
	done(nil, nil)
}

func (n *nextHop) Call(c ports.Call) bool {
	n.carrier = c.Trace
	c.Respond(ports.Response{})
	return true
}

// newTracer returns a Telemetry that follows the caller's sampling decision and never
// starts a trace.
func newTracer() *Telemetry {
	return New(Config{Traces: Exporter{URL: "http://127.0.0.1:4318"}, Sampler: Sampler{Parent: true}, Queue: 8, Batch: 8}, // nothing is sent before Run
		Deps{Lost: func(cause.Code) bool { return true }})
}

func TestTraceContextIsKept(t *testing.T) {
	for name, pass := range map[string]func(*Telemetry, *nextHop, string){
		"publish": func(s *Telemetry, next *nextHop, carrier string) {
			p := new(clientv1.Publication)
			p.Traceparent, p.Tracestate = trace.Split(carrier)
			s.Broker(next).PublishChannel("demo", p, func(*clientv1.Position, error) {})
		},
		"rpc": func(s *Telemetry, next *nextHop, carrier string) {
			s.Broker(next).Request("demo", "a.b", "", "", "", carrier, nil, func([]byte, error) {})
		},
		"route": func(s *Telemetry, next *nextHop, carrier string) {
			s.Router(next).Call(ports.Call{Trace: carrier, Respond: func(ports.Response) {}})
		},
		"deliver": func(s *Telemetry, next *nextHop, carrier string) {
			s.Deliver("demo", "chat", carrier, func(carrier string) { next.carrier = carrier })
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, next := newTracer(), new(nextHop)
			for _, unsampled := range []string{"", trace.Join(callerIDs+"-02", callerState)} {
				pass(s, next, unsampled)
				if spans := s.nextBatch(); next.carrier != unsampled || len(spans) > 0 {
					t.Errorf("%q: passed on %q and recorded %v, want it unchanged and no span", unsampled, next.carrier, spans)
				}
			}

			caller := trace.Parse(trace.Join(callerIDs+"-03", callerState))
			pass(s, next, caller.Carrier())
			got, spans := trace.Parse(next.carrier), s.nextBatch()
			if got.Trace != caller.Trace || got.Span == caller.Span || !got.Sampled || !got.Random || got.State != callerState {
				t.Errorf("passed on %q, want a child of %q", next.carrier, caller.Carrier())
			}
			if len(spans) != 1 || !bytes.Equal(spans[0].SpanId, got.Span[:]) || !bytes.Equal(spans[0].ParentSpanId, caller.Span[:]) ||
				spans[0].TraceState != callerState || spans[0].Flags != 0x303 {
				t.Errorf("recorded %v, want that child with the caller's flags and tracestate", spans)
			}
		})
	}
}

// TestLostConnectionSpan verifies that a span is always recorded for a lost connection. The
// span joins the client's trace only if that trace is sampled.
func TestLostConnectionSpan(t *testing.T) {
	for flags, joins := range map[string]bool{"-01": true, "-00": false} {
		s, caller := newTracer(), trace.Parse(trace.Join(callerIDs+flags, callerState))
		j := s.Journal(nil)
		j.Closed(j.Open(ports.OpenRecord{Trace: caller.Carrier()}, func(error) {}), ports.CloseRecord{Code: cause.PeerLost})
		spans := s.nextBatch()
		if len(spans) != 1 || bytes.Equal(spans[0].TraceId, caller.Trace[:]) != joins || (spans[0].TraceState == callerState) != joins || (spans[0].ParentSpanId != nil) != joins {
			t.Errorf("flags %s: recorded %v, want one span; in the client's trace: %v", flags, spans, joins)
		}
	}
}
