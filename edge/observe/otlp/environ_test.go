package otlp

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"hawser/proto/trace"
)

func TestReadEnviron(t *testing.T) {
	c, notes := ReadEnviron([]string{
		"OTEL_EXPORTER_OTLP_ENDPOINT=https://collector.example.org/otlp",
		"OTEL_EXPORTER_OTLP_HEADERS=api-key=a%20b,x=1",
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://127.0.0.1:9999/spans",
		"OTEL_EXPORTER_OTLP_TRACES_TIMEOUT=250",
		"OTEL_EXPORTER_OTLP_COMPRESSION=gzip",
		"OTEL_RESOURCE_ATTRIBUTES=deployment.environment.name=test,service.name=x",
		"OTEL_SERVICE_NAME=chat",
		"OTEL_TRACES_SAMPLER=traceidratio", "OTEL_TRACES_SAMPLER_ARG=0.25",
	})
	header := map[string]string{"api-key": "a b", "x": "1"}
	want := Config{
		Metrics:  Exporter{URL: "https://collector.example.org/otlp/v1/metrics", Gzip: true, Header: header, Timeout: DefaultTimeout},
		Traces:   Exporter{URL: "http://127.0.0.1:9999/spans", Gzip: true, Header: header, Timeout: 250 * time.Millisecond},
		Resource: []Attribute{{"deployment.environment.name", "test"}, {"service.name", "chat"}},
		Interval: DefaultInterval, Sampler: Sampler{Ratio: 0.25}, Queue: DefaultQueue, Batch: DefaultBatch, Delay: DefaultDelay, Exemplars: true,
	}
	if !reflect.DeepEqual(c, want) || len(notes) > 0 {
		t.Errorf("got %+v, %q\nwant %+v", c, notes, want)
	}
}

// TestReadEnviron_Notes verifies the warnings for invalid settings, and checks which
// signals remain enabled.
func TestReadEnviron_Notes(t *testing.T) {
	const endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318"
	for _, c := range []struct {
		environ, metrics, traces, note string
	}{
		{"OTEL_TRACES_SAMPLER=nonsense", "", "", ""},
		{endpoint + " OTEL_SDK_DISABLED=true", "", "", ""},
		{endpoint + " OTEL_TRACES_EXPORTER=none", "http://127.0.0.1:4318/v1/metrics", "", ""},
		{endpoint + " OTEL_METRICS_EXPORTER=otlp,prometheus", "http://127.0.0.1:4318/v1/metrics", "http://127.0.0.1:4318/v1/traces", ""},
		{endpoint + " OTEL_METRICS_EXPORTER=prometheus", "", "http://127.0.0.1:4318/v1/traces", `OTEL_METRICS_EXPORTER: "prometheus" is not supported`},
		{endpoint + " OTEL_EXPORTER_OTLP_PROTOCOL=http/json", "http://127.0.0.1:4318/v1/metrics", "http://127.0.0.1:4318/v1/traces", `using http/protobuf`},
		{endpoint + " OTEL_SPAN_EVENT_COUNT_LIMIT=3", "http://127.0.0.1:4318/v1/metrics", "http://127.0.0.1:4318/v1/traces", "ignoring unsupported variables: OTEL_SPAN_EVENT_COUNT_LIMIT"},
		{endpoint + " OTEL_TRACES_SAMPLER_ARG=2", "http://127.0.0.1:4318/v1/metrics", "http://127.0.0.1:4318/v1/traces", "a number between 0 and 1"},
		{endpoint + " OTEL_EXPORTER_OTLP_HEADERS=secret", "http://127.0.0.1:4318/v1/metrics", "http://127.0.0.1:4318/v1/traces", "ignoring these headers"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=127.0.0.1:4318", "", "", "must be a URL such as"},
		{"OTEL_EXPORTER_OTLP_PROTOCOL=grpc OTEL_EXPORTER_OTLP_INSECURE=true OTEL_EXPORTER_OTLP_ENDPOINT=127.0.0.1:4317", "http://127.0.0.1:4317", "http://127.0.0.1:4317", ""},
		{endpoint + " OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE=missing.pem", "http://127.0.0.1:4318/v1/metrics", "", "missing.pem"},
	} {
		got, notes := ReadEnviron(strings.Fields(c.environ))
		text := strings.Join(notes, "\n")
		if got.Metrics.URL != c.metrics || got.Traces.URL != c.traces || !strings.Contains(text, c.note) || c.note == "" && text != "" {
			t.Errorf("%s: got %q, %q, %q, want %q, %q, %q", c.environ, got.Metrics.URL, got.Traces.URL, text, c.metrics, c.traces, c.note)
		}
		if strings.Contains(text, "secret") {
			t.Errorf("%s: %q has the header", c.environ, text)
		}
	}
}

// TestReadEnviron_Spelling verifies that keywords are case-insensitive and that 0 is
// accepted where the specification allows it.
func TestReadEnviron_Spelling(t *testing.T) {
	c, notes := ReadEnviron(strings.Fields(`OTEL_EXPORTER_OTLP_ENDPOINT=127.0.0.1:4317 OTEL_EXPORTER_OTLP_PROTOCOL=gRPC
		OTEL_EXPORTER_OTLP_INSECURE=True OTEL_EXPORTER_OTLP_COMPRESSION=GZIP OTEL_EXPORTER_OTLP_TIMEOUT=0 OTEL_SDK_DISABLED=FALSE
		OTEL_TRACES_EXPORTER=None OTEL_METRICS_EXPORTER=OTLP OTEL_PROPAGATORS=TraceContext OTEL_BSP_SCHEDULE_DELAY=0
		OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE=Delta OTEL_METRIC_EXPORT_INTERVAL=2147483647`))
	want := Exporter{URL: "http://127.0.0.1:4317", GRPC: true, Gzip: true, Header: map[string]string{}}
	if !reflect.DeepEqual(c.Metrics, want) || c.Traces.URL != "" || !c.Delta || c.Delay != 0 || len(notes) > 0 {
		t.Errorf("got %+v, %q\nwant the exporter %+v", c, notes, want)
	}
}

// TestReadEnviron_Fallback verifies that an invalid per-signal value is treated as unset.
func TestReadEnviron_Fallback(t *testing.T) {
	c, notes := ReadEnviron(strings.Fields(`OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318 OTEL_EXPORTER_OTLP_COMPRESSION=gzip
		OTEL_EXPORTER_OTLP_TRACES_COMPRESSION=zstd OTEL_EXPORTER_OTLP_TIMEOUT=250 OTEL_EXPORTER_OTLP_TRACES_TIMEOUT=-1 OTEL_EXPORTER_OTLP_INSECURE=yes`))
	if !c.Traces.Gzip || c.Traces.Timeout != 250*time.Millisecond || len(notes) != 3 {
		t.Errorf("got %+v, %q, want the general values and one note for each invalid value", c.Traces, notes)
	}
}

// TestVariables verifies that Variables documents every supported variable. Variables that
// are read only to warn that they are unsupported are not listed.
func TestVariables(t *testing.T) {
	r := envReader{vars: map[string]string{}, read: map[string]bool{}}
	r.readAll()
	for _, v := range Variables {
		if !r.read[v.Name] {
			t.Errorf("%s is documented, and not read", v.Name)
		}
		delete(r.read, v.Name)
		if strings.HasPrefix(v.Name, exporterPrefix) {
			delete(r.read, signalName("METRICS", v.Name))
			delete(r.read, signalName("TRACES", v.Name))
		}
	}
	delete(r.read, "OTEL_EXPORTER_OTLP_METRICS_DEFAULT_HISTOGRAM_AGGREGATION")
	for name := range r.read {
		t.Errorf("%s is read, and not documented", name)
	}
}

func TestSampler(t *testing.T) {
	above := func(id byte, sampled bool) trace.Context {
		return trace.Context{Trace: [16]byte{0: 1, 9: id}, Span: [8]byte{1}, Sampled: sampled}
	}
	for _, c := range []struct {
		s     Sampler
		above trace.Context
		want  bool
	}{
		{Sampler{Ratio: 1}, trace.Context{}, true},
		{Sampler{Ratio: 0}, trace.Context{}, false},
		{Sampler{Ratio: 0, Parent: true}, above(1, true), true},
		{Sampler{Ratio: 1, Parent: true}, above(1, false), false},
		{Sampler{Ratio: 0.5}, above(0x7f, false), true}, // decided by the trace ID alone
		{Sampler{Ratio: 0.5}, above(0x80, true), false},
	} {
		place := c.s.sample(c.above)
		if place.IsValid() != c.want || c.want && (!place.Sampled || c.above.IsValid() && place.Trace != c.above.Trace || place.Span == c.above.Span) {
			t.Errorf("%+v below %v: got %v, want sampled %v", c.s, c.above, place, c.want)
		}
	}
}
