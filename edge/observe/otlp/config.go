package otlp

import (
	"time"
)

// Config configures the export of metrics and traces. The zero value disables all exports.
// Use ReadEnviron to build a Config from environment variables.
type Config struct {
	Metrics, Traces Exporter
	// Resource holds the operator's resource attributes, such as service.name. They extend
	// or override hawser's defaults.
	Resource []Attribute
	// Interval is the time between metric exports.
	Interval time.Duration
	// Delta exports counters and histograms as their increase since the last export.
	Delta   bool
	Sampler Sampler
	// Queue is the maximum number of queued spans, and Batch is the maximum number of spans
	// in one request. A partial batch is sent after Delay, which may be 0.
	Queue, Batch int
	Delay        time.Duration
	// Exemplars links histogram observations to sampled traces.
	Exemplars bool
}

// Exporter describes how to connect to a collector. An empty URL disables the exporter.
type Exporter struct {
	URL     string // http or https URL; includes the path unless GRPC is set
	GRPC    bool
	Gzip    bool
	Header  map[string]string
	Timeout time.Duration // per request; 0 means no timeout
	// CAFile is the PEM file used to verify the collector. If it is empty, the system roots
	// are used. CertFile and KeyFile are the PEM files of an optional client certificate
	// and its key.
	CAFile, CertFile, KeyFile string
}

// Enabled reports whether metrics, traces or both are exported.
func (c Config) Enabled() bool { return c.Metrics.URL != "" || c.Traces.URL != "" }

// Attribute is an OpenTelemetry resource attribute that describes the process.
type Attribute struct{ Key, Value string }

// Sampler determines which traces are recorded.
type Sampler struct {
	Ratio  float64 // fraction of traces to sample, from 0 to 1
	Parent bool    // follow the parent span's sampling decision, if there is a parent
}

// These defaults follow the OpenTelemetry specification, except for DefaultRatio, which is
// lower because a node handles too many messages to trace them all.
const (
	DefaultTimeout  = 10 * time.Second
	DefaultInterval = time.Minute
	DefaultQueue    = 2048
	DefaultBatch    = 512
	DefaultDelay    = 5 * time.Second
	DefaultRatio    = 0.001
)
