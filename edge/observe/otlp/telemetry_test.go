package otlp

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"hawser/actors/ports"
	"hawser/proto/cause"
	otlpv1 "hawser/proto/otlp/v1"
	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// collector is a fake OTLP collector. It records the requests, and tests control its
// responses.
type collector struct {
	*httptest.Server
	metrics chan *otlpv1.ExportMetricsRequest
	spans   chan *otlpv1.ExportTraceRequest
	header  chan http.Header
	// refuse lets a test respond to an OTLP/HTTP request. If it returns false, the
	// collector responds normally.
	refuse func(w http.ResponseWriter) bool
}

func newCollector(t *testing.T) *collector {
	c := &collector{
		metrics: make(chan *otlpv1.ExportMetricsRequest, 100),
		spans:   make(chan *otlpv1.ExportTraceRequest, 100),
		header:  make(chan http.Header, 100),
		refuse:  func(http.ResponseWriter) bool { return false },
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/metrics", func(w http.ResponseWriter, r *http.Request) {
		post(c, w, r, new(otlpv1.ExportMetricsRequest), c.metrics)
	})
	mux.HandleFunc("POST /v1/traces", func(w http.ResponseWriter, r *http.Request) {
		post(c, w, r, new(otlpv1.ExportTraceRequest), c.spans)
	})
	const metrics = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
	const traces = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
	mux.Handle(metrics, connect.NewUnaryHandler(metrics,
		func(
			_ context.Context,
			r *connect.Request[otlpv1.ExportMetricsRequest],
		) (*connect.Response[otlpv1.ExportResponse], error) {
			c.metrics <- r.Msg
			c.header <- r.Header()
			return connect.NewResponse(new(otlpv1.ExportResponse)), nil
		}))
	mux.Handle(traces, connect.NewUnaryHandler(traces,
		func(
			_ context.Context,
			r *connect.Request[otlpv1.ExportTraceRequest],
		) (*connect.Response[otlpv1.ExportResponse], error) {
			c.spans <- r.Msg
			return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("no spans here"))
		}))
	c.Server = httptest.NewUnstartedServer(mux)
	c.Config.Protocols = new(http.Protocols)
	c.Config.Protocols.SetHTTP1(true)
	c.Config.Protocols.SetUnencryptedHTTP2(true)
	c.Start()
	t.Cleanup(c.Close)
	return c
}

func post[M proto.Message](c *collector, w http.ResponseWriter, r *http.Request, m M, to chan M) {
	if c.refuse(w) {
		return
	}
	body := io.Reader(r.Body)
	if r.Header.Get("Content-Encoding") == "gzip" {
		body, _ = gzip.NewReader(r.Body)
	}
	text, err := io.ReadAll(body)
	if err != nil || proto.Unmarshal(text, m) != nil || r.Header.Get("Content-Type") != "application/x-protobuf" {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	c.header <- r.Header
	to <- m
	w.Header().Set("Content-Type", "application/x-protobuf")
}

// counted is a Recorder that also collects the reported errors.
type counted struct {
	mu       sync.Mutex
	lost     map[Loss]int
	sent     int
	reported chan error
}

func (c *counted) Exported(Signal, bool) {}

func (c *counted) SpansSent(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent += n
}

func (c *counted) SpansLost(why Loss, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost[why] += n
}

// sending returns a Telemetry that runs until the test ends or stop is called.
func sending(t *testing.T, environ string, registry *prometheus.Registry) (s *Telemetry, r *counted, stop func()) {
	t.Helper()
	cfg, notes := ReadEnviron(strings.Fields(environ))
	if len(notes) > 0 {
		t.Fatal(notes)
	}
	r = &counted{lost: map[Loss]int{}, reported: make(chan error, 1000)}
	s = New(cfg, Deps{
		Node:     "node-1",
		Version:  "1.2.3",
		Gatherer: registry,
		Recorder: r,
		Report:   func(_ Signal, err error) { r.reported <- err },
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); s.Run(ctx) }()
	stop = func() { cancel(); <-done }
	t.Cleanup(stop)
	return s, r, stop
}

// attributes returns the string values of the given attributes.
func attributes(all []*otlpv1.KeyValue) map[string]string {
	m := map[string]string{}
	for _, a := range all {
		m[a.Key] = a.Value.GetStringValue()
	}
	return m
}

func TestMetrics(t *testing.T) {
	registry := prometheus.NewRegistry()
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "hawser_test_done_total", Help: "Done."},
		[]string{"kind"})
	gauge := prometheus.NewGauge(prometheus.GaugeOpts{Name: "hawser_test_now"})
	histogram := prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "hawser_test_seconds",
		Buckets: []float64{1, 10},
	})
	registry.MustRegister(counter, gauge, histogram)
	counter.WithLabelValues("a").Add(3)
	for _, v := range []float64{0.5, 5, 6, 50} {
		histogram.Observe(v)
	}
	const trace, span = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	histogram.(prometheus.ExemplarObserver).ObserveWithExemplar(60, prometheus.Labels{
		"trace_id": trace,
		"span_id":  span,
	})

	for _, protocol := range []string{"http/protobuf", "grpc"} {
		t.Run(protocol, func(t *testing.T) {
			c := newCollector(t)
			sending(t, "OTEL_EXPORTER_OTLP_ENDPOINT="+c.URL+" OTEL_EXPORTER_OTLP_PROTOCOL="+protocol+
				" OTEL_METRIC_EXPORT_INTERVAL=10 OTEL_EXPORTER_OTLP_COMPRESSION=gzip OTEL_EXPORTER_OTLP_HEADERS=api-key=k OTEL_SERVICE_NAME=chat",
				registry)
			m := (<-c.metrics).ResourceMetrics[0]
			if h := <-c.header; h.Get("Api-Key") != "k" {
				t.Errorf("got header %v", h)
			}
			r := attributes(m.Resource.Attributes)
			if r["service.name"] != "chat" || r["service.instance.id"] != "node-1" || r["service.version"] != "1.2.3" {
				t.Errorf("got resource %v", r)
			}
			all := m.ScopeMetrics[0].Metrics // sorted by name
			done := all[0].GetSum()
			p := done.DataPoints[0]
			if all[0].Name != "hawser_test_done_total" || !done.IsMonotonic || p.GetAsDouble() != 3 ||
				attributes(p.Attributes)["kind"] != "a" {
				t.Errorf("got %v", all[0])
			}
			if p := all[1].GetGauge().DataPoints[0]; p.AsDouble == nil {
				t.Errorf("got %v, want the value 0 to be there", all[1])
			}
			h := all[2].GetHistogram().DataPoints[0]
			if h.Count != 5 || len(h.BucketCounts) != 3 || h.BucketCounts[0] != 1 || h.BucketCounts[1] != 2 ||
				h.BucketCounts[2] != 2 || len(h.ExplicitBounds) != 2 {
				t.Errorf("got %v", h)
			}
			if len(h.Exemplars) != 1 || len(h.Exemplars[0].TraceId) != 16 || len(h.Exemplars[0].SpanId) != 8 {
				t.Errorf("got exemplars %v", h.Exemplars)
			}
		})
	}
}

// TestSpans_Refused verifies that spans are dropped if retrying cannot succeed.
func TestSpans_Refused(t *testing.T) {
	for name, refuse := range map[string]func(http.ResponseWriter){
		"a web page":    func(w http.ResponseWriter) { io.WriteString(w, "<html>Welcome") },
		"another place": func(w http.ResponseWriter) { w.WriteHeader(http.StatusNotFound) },
		"gRPC":          nil,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCollector(t)
			environ := "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=" + c.URL +
				"/v1/traces OTEL_BSP_MAX_EXPORT_BATCH_SIZE=1 OTEL_TRACES_SAMPLER=always_on"
			if refuse == nil {
				environ += " OTEL_EXPORTER_OTLP_PROTOCOL=grpc"
			}
			c.refuse = func(w http.ResponseWriter) bool { refuse(w); return true }
			s, r, stop := sending(t, environ, nil)
			s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
			if err := <-r.reported; err == nil {
				t.Error("got no error")
			}
			stop()
			if r.lost[Refused] != 1 {
				t.Errorf("lost %v, want one refused", r.lost)
			}
		})
	}
}

// TestSpans_Accepted verifies that any 2xx status counts as success.
func TestSpans_Accepted(t *testing.T) {
	c := newCollector(t)
	c.refuse = func(w http.ResponseWriter) bool { w.WriteHeader(http.StatusAccepted); return true }
	s, r, stop := sending(t,
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+c.URL+"/v1/traces OTEL_TRACES_SAMPLER=always_on", nil)
	s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
	stop()
	if r.sent != 1 {
		t.Errorf("sent %d and lost %v, want one sent", r.sent, r.lost)
	}
}

// TestReport_Query verifies that reported errors omit the endpoint's query. The errors are
// logged, and the query may contain an API key.
func TestReport_Query(t *testing.T) {
	c := newCollector(t)
	c.refuse = func(http.ResponseWriter) bool { panic(http.ErrAbortHandler) } // breaks the connection
	s, r, _ := sending(t, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+c.URL+
		"/v1/traces?key=hunter2 OTEL_BSP_MAX_EXPORT_BATCH_SIZE=1 OTEL_TRACES_SAMPLER=always_on", nil)
	s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
	if err := <-r.reported; err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v, want an error without the query", err)
	}
}

// BenchmarkUnsampled measures the tracing overhead for an unsampled client publication,
// which is the common case.
func BenchmarkUnsampled(b *testing.B) {
	cfg, _ := ReadEnviron([]string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318"}) // nothing is sent before Run
	s := New(cfg, Deps{})
	b.ReportAllocs()
	for b.Loop() {
		if x := s.startSpan("", "publish", otlpv1.Span_KIND_PRODUCER); x.telemetry != nil {
			continue // one in a thousand is sampled
		}
	}
}

// BenchmarkJournal measures the tracing overhead for a connection that closes normally and
// for one that is lost. The lost case includes encoding the span for the collector.
func BenchmarkJournal(b *testing.B) {
	cfg, _ := ReadEnviron([]string{"OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318"}) // nothing is sent before Run
	for name, lost := range map[string]bool{"closed": false, "lost": true} {
		b.Run(name, func(b *testing.B) {
			s := New(cfg, Deps{Recorder: &counted{lost: map[Loss]int{}}, Lost: func(cause.Code) bool { return lost }})
			j := s.Journal(nil)
			b.ReportAllocs()
			for b.Loop() {
				j.Closed(j.Open(ports.OpenRecord{}, func(error) {}), ports.CloseRecord{
					SessionRef: ports.SessionRef{Tenant: "demo", Session: "s-3f9c0a"},
					Code:       cause.PeerLost,
					Lived:      time.Minute,
				})
				if lost {
					proto.Marshal(s.nextBatch()[0])
				}
			}
		})
	}
}
