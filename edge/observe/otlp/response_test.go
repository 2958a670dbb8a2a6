package otlp

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	otlpv1 "hawser/proto/otlp/v1"
)

// TestSpans_Responses sends three spans and verifies how many are counted as accepted for
// each kind of response.
func TestSpans_Responses(t *testing.T) {
	partial := func(rejected int64) string {
		body, _ := proto.Marshal(&otlpv1.ExportResponse{PartialSuccess: &otlpv1.PartialSuccess{Rejected: rejected, ErrorMessage: "too old"}})
		return string(body)
	}
	for name, test := range map[string]struct {
		kind, body string
		rejected   int
	}{
		"empty JSON":         {"application/json", "{}", 0},
		"other JSON":         {"application/json; charset=utf-8", `{"success":true}`, 0},
		"JSON without error": {"application/json", `{"partialSuccess":{}}`, 0},
		"text":               {"text/plain", "OK", 0},
		"warning":            {"application/x-protobuf", partial(0), 0},
		"partial":            {"application/x-protobuf", partial(2), 2},
		"partial, too many":  {"Application/Protobuf", partial(1 << 40), 3},
		"partial in JSON":    {"application/json", `{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}`, 1},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCollector(t)
			c.refuse = func(w http.ResponseWriter) bool {
				w.Header().Set("Content-Type", test.kind)
				io.WriteString(w, test.body)
				return true
			}
			s, r, stop := sending(t, "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="+c.URL+"/v1/traces OTEL_TRACES_SAMPLER=always_on OTEL_EXPORTER_OTLP_TIMEOUT=0 "+
				"OTEL_BSP_MAX_EXPORT_BATCH_SIZE=3 OTEL_BSP_SCHEDULE_DELAY=3600000", nil)
			for range 3 {
				s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
			}
			err := <-r.reported
			stop()
			if r.sent != 3-test.rejected || r.lost[Refused] != test.rejected || (err != nil) != (test.rejected > 0) {
				t.Errorf("sent %d, lost %v, reported %v, want %d rejected", r.sent, r.lost, err, test.rejected)
			}
		})
	}
}

func TestParseRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"60": time.Minute, "0": 0, "-5": 0, "soon": 0, "": 0, "9000000000000000000": maxThrottle,
		"Sun, 06 Nov 1994 08:50:37 GMT":  time.Minute,
		"Sunday, 06-Nov-94 08:50:37 GMT": time.Minute,
		"Sun, 06 Nov 1994 08:00:00 GMT":  0,
		"Fri, 31 Dec 9999 23:59:59 GMT":  maxThrottle,
	} {
		if got := parseRetryAfter(http.Header{"Retry-After": {value}, "Date": {"Sun, 06 Nov 1994 08:49:37 GMT"}}); got != want {
			t.Errorf("Retry-After %q: got %v, want %v", value, got, want)
		}
	}
}

// TestThrottle verifies that neither signal is sent during a delay requested by the
// collector, even when the node stops.
func TestThrottle(t *testing.T) {
	c := newCollector(t)
	var requests atomic.Int64
	c.refuse = func(w http.ResponseWriter) bool {
		requests.Add(1)
		w.Header().Set("Retry-After", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	}
	s, r, stop := sending(t, "OTEL_EXPORTER_OTLP_ENDPOINT="+c.URL+" OTEL_TRACES_SAMPLER=always_on OTEL_BSP_SCHEDULE_DELAY=0 OTEL_METRIC_EXPORT_INTERVAL=1", prometheus.NewRegistry())
	s.startSpan("", "x", otlpv1.Span_KIND_SERVER).end(nil)
	<-r.reported
	<-r.reported
	stop()
	if requests.Load() != 2 || r.lost[Stopped] != 1 {
		t.Errorf("got %d requests and lost %v, want one request for each signal", requests.Load(), r.lost)
	}
}

func TestGRPCRetryInfo(t *testing.T) {
	const method = "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
	const retryInOneMinute = "\x0a\x02\x08\x3c" // google.rpc.RetryInfo{retry_delay: {seconds: 60}}
	for _, test := range []struct {
		code      connect.Code
		retryInfo bool
		want      failure
	}{
		{connect.CodeUnavailable, true, failure{after: time.Minute}},
		{connect.CodeUnavailable, false, failure{}},
		{connect.CodeResourceExhausted, true, failure{after: time.Minute}},
		{connect.CodeResourceExhausted, false, failure{final: true}},
		{connect.CodeInvalidArgument, true, failure{final: true}},
	} {
		status := connect.NewError(test.code, errors.New("not now"))
		if test.retryInfo {
			detail, err := connect.NewErrorDetail(&anypb.Any{TypeUrl: "type.googleapis.com/google.rpc.RetryInfo", Value: []byte(retryInOneMinute)})
			if err != nil {
				t.Fatal(err)
			}
			status.AddDetail(detail)
		}
		server := httptest.NewUnstartedServer(connect.NewUnaryHandler(method,
			func(context.Context, *connect.Request[otlpv1.ExportTraceRequest]) (*connect.Response[otlpv1.ExportResponse], error) {
				return nil, status
			}))
		server.Config.Protocols = new(http.Protocols)
		server.Config.Protocols.SetUnencryptedHTTP2(true)
		server.Start()
		t.Cleanup(server.Close)
		c := &client{exporter: Exporter{URL: server.URL, GRPC: true}, method: method}
		_, err := c.send(t.Context(), new(otlpv1.ExportTraceRequest))
		var got *failure
		if !errors.As(err, &got) || got.final != test.want.final || got.after != test.want.after {
			t.Errorf("%v with RetryInfo %v: got %#v, want %#v", test.code, test.retryInfo, err, test.want)
		}
	}
}
