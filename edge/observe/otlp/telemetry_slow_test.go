//go:build slow

package otlp

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	otlpv1 "hawser/proto/otlp/v1"
)

// TestSpans_Away verifies that spans are queued, up to the limit, while the collector is
// unavailable.
func TestSpans_Away(t *testing.T) {
	c := newCollector(t)
	var away sync.Mutex // locked while the collector is unavailable
	away.Lock()
	c.refuse = func(w http.ResponseWriter) bool {
		if away.TryLock() {
			away.Unlock()
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	s, r, stop := sending(t, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+c.URL+
		"/v1/traces OTEL_BSP_MAX_QUEUE_SIZE=2 OTEL_BSP_MAX_EXPORT_BATCH_SIZE=1 OTEL_TRACES_SAMPLER=always_on", nil)
	s.startSpan("", "first", otlpv1.Span_KIND_SERVER).end(nil)
	if err := <-r.reported; err == nil || !strings.Contains(err.Error(), "503") {
		t.Fatalf("got %v, want its answer", err)
	}
	for range 3 { // the first span is already being sent
		s.startSpan("", "later", otlpv1.Span_KIND_SERVER).end(nil)
	}
	away.Unlock()
	for _, want := range []string{"first", "later", "later"} {
		if got := (<-c.spans).ResourceSpans[0].ScopeSpans[0].Spans[0].Name; got != want {
			t.Errorf("got span %s, want %s", got, want)
		}
	}
	stop()
	if r.lost[QueueFull] != 1 || r.sent != 3 {
		t.Errorf("lost %v and sent %d, want one lost to the full queue and three sent", r.lost, r.sent)
	}
}

// TestStop verifies that the remaining spans are sent at shutdown, and that shutdown does
// not wait long for an unresponsive collector.
func TestStop(t *testing.T) {
	c := newCollector(t)
	s, r, stop := sending(t,
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+c.URL+"/v1/traces OTEL_TRACES_SAMPLER=always_on", nil)
	s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
	stop()
	if r.sent != 1 {
		t.Errorf("sent %d, want the one that waited", r.sent)
	}

	hangs := make(chan struct{})
	c.refuse = func(http.ResponseWriter) bool { <-hangs; return true }
	defer close(hangs)
	began := time.Now()
	s, r, stop = sending(t, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+c.URL+"/v1/traces OTEL_TRACES_SAMPLER=always_on", nil)
	s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
	stop()
	if took := time.Since(began); r.lost[Stopped] != 1 || took > DefaultTimeout {
		t.Errorf("lost %v after %v, want one in about %v", r.lost, took, shutdownTimeout)
	}
}
