package otlp

import (
	"time"
)

// Config says what goes where. The zero value exports nothing. ReadEnviron makes one.
type Config struct {
	Metrics, Traces Exporter
	// Resource is what is said of this process beside hawser's own: service.name and others.
	Resource []Attribute
	// Interval is how often the metrics go out.
	Interval time.Duration
	// Delta exports counters and histograms as their increase since the last export.
	Delta   bool
	Sampler Sampler
	// Queue bounds the spans that wait, and Batch those of one request. A batch that is
	// not full goes out after Delay, which may be 0.
	Queue, Batch int
	Delay        time.Duration
	// Exemplars has histograms name a trace for their values, where one is sampled.
	Exemplars bool
}

// Exporter is a way to a collector. Without a URL there is none.
type Exporter struct {
	URL     string // http or https, with the path; without one for gRPC
	GRPC    bool
	Gzip    bool
	Header  map[string]string
	Timeout time.Duration // of one request; 0: none
	// Files in PEM: the authority of the collector, empty for those of the system, and
	// this client's certificate with its key, empty for none.
	CAFile, CertFile, KeyFile string
}

// On reports whether anything goes out.
func (c Config) On() bool { return c.Metrics.URL != "" || c.Traces.URL != "" }

// Attribute is something that is said of the process.
type Attribute struct{ Key, Value string }

// Sampler chooses the traces that begin here, and what becomes of those that began elsewhere.
type Sampler struct {
	Ratio  float64 // of the traces that begin here, 0 to 1
	Parent bool    // where there is a span above, do as it does
}

// Defaults of OpenTelemetry's specification, but for the ratio: a node passes on more
// messages than any collector wants to know of.
const (
	DefaultTimeout  = 10 * time.Second
	DefaultInterval = time.Minute
	DefaultQueue    = 2048
	DefaultBatch    = 512
	DefaultDelay    = 5 * time.Second
	DefaultRatio    = 0.001
)
