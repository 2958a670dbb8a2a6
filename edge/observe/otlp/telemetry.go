package otlp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"hawser/proto/cause"
	otlpv1 "hawser/proto/otlp/v1"
)

// Recorder counts what becomes of telemetry; edge/observe/metrics implements it.
type Recorder interface {
	// Exported counts a request by its signal, and whether the collector has taken it.
	Exported(signal Signal, taken bool)
	// SpansSent counts spans that the collector has taken, and SpansLost the others.
	SpansSent(n int)
	SpansLost(why Loss, n int)
}

// Signal is a kind of telemetry.
type Signal string

// The signals.
const (
	Metrics Signal = "metrics"
	Traces  Signal = "traces"
)

// Signals lists all of them, for metrics.
var Signals = [...]Signal{Metrics, Traces}

// Loss is why a span was lost.
type Loss string

// The losses.
const (
	QueueFull Loss = "queue_full" // Config.Queue spans waited
	Refused   Loss = "refused"    // by the collector, with its whole request or alone
	Stopped   Loss = "stopped"    // the node stopped while the collector was away
)

// Losses lists all of them, for metrics.
var Losses = [...]Loss{QueueFull, Refused, Stopped}

// Deps is what a Telemetry needs.
type Deps struct {
	Node, Version string
	Gatherer      prometheus.Gatherer
	Recorder      Recorder
	// Lost reports whether a connection that ended so is a loss, which always has a span.
	Lost func(cause.Code) bool
	// Report is told of each request how it ended; nil: the collector has taken it.
	Report func(s Signal, err error)
}

// Telemetry sends the metrics and the spans of one node. Its methods may be called from
// any goroutine.
type Telemetry struct {
	// Immutable after New.
	cfg      Config
	deps     Deps
	began    time.Time
	resource *otlpv1.Resource
	scope    *otlpv1.Scope
	full     chan struct{} // of capacity 1: there is a whole batch; never closed

	mu    sync.Mutex
	spans []*otlpv1.Span // that wait; at most Config.Queue
}

// New makes a Telemetry; Run sends.
func New(cfg Config, d Deps) *Telemetry {
	return &Telemetry{cfg: cfg, deps: d, began: time.Now(), resource: resourceOf(cfg, d), scope: &otlpv1.Scope{Name: "hawser", Version: d.Version},
		full: make(chan struct{}, 1)}
}

// resourceOf has what the operator says of the process, and for the rest what it is.
func resourceOf(cfg Config, d Deps) *otlpv1.Resource {
	all := slices.Clone(cfg.Resource)
	for _, own := range []Attribute{{"service.name", "hawser"}, {"service.version", d.Version}, {"service.instance.id", d.Node}} {
		if !slices.ContainsFunc(all, func(a Attribute) bool { return a.Key == own.Key }) {
			all = append(all, own)
		}
	}
	r := new(otlpv1.Resource)
	for _, a := range all {
		r.Attributes = append(r.Attributes, text(a.Key, a.Value))
	}
	return r
}

// stopWithin is how long a node that stops waits for the collector to take the rest.
const stopWithin = 2 * time.Second

// Run sends until ctx ends, and then what is left.
func (t *Telemetry) Run(ctx context.Context) {
	var loops sync.WaitGroup
	if t.cfg.Metrics.URL != "" {
		loops.Go(func() { t.metricsLoop(ctx) })
	}
	if t.cfg.Traces.URL != "" {
		loops.Go(func() { t.spansLoop(ctx) })
	}
	loops.Wait()
}

// metricsLoop sends all metrics each Interval. A request that fails is not repeated, because
// the next one includes its counts.
func (t *Telemetry) metricsLoop(ctx context.Context) {
	c := &client{to: t.cfg.Metrics, method: "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"}
	defer c.close()
	ticker := time.NewTicker(t.cfg.Interval)
	defer ticker.Stop()
	var exported baseline
	for {
		select {
		case <-ticker.C:
			exported = t.sendMetrics(ctx, c, exported)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.Background(), stopWithin)
			defer cancel()
			t.sendMetrics(last, c, exported)
			return
		}
	}
}

// sendMetrics sends the current metrics, unless the collector has asked for a pause. It
// returns the baseline for the next export with Config.Delta.
func (t *Telemetry) sendMetrics(ctx context.Context, c *client, exported baseline) baseline {
	if c.throttled() > 0 {
		return exported
	}
	families, err := t.deps.Gatherer.Gather()
	if err != nil && len(families) == 0 {
		t.deps.Report(Metrics, err)
		return exported
	}
	metrics, next := metricsOf(families, t.began, time.Now()), exported
	if t.cfg.Delta {
		metrics, next = exported.subtractFrom(metrics)
	}
	_, err = t.send(ctx, Metrics, c, &otlpv1.ExportMetricsRequest{ResourceMetrics: []*otlpv1.ResourceMetrics{{Resource: t.resource,
		ScopeMetrics: []*otlpv1.ScopeMetrics{{Scope: t.scope, Metrics: metrics}}}}})
	if isRetryable(err) {
		return exported
	}
	return next
}

// send sends, counts and reports a request. If the collector accepted the request, rejected
// is the number of spans or data points in it that the collector discarded.
func (t *Telemetry) send(ctx context.Context, s Signal, c *client, request proto.Message) (rejected int64, err error) {
	answer, err := c.send(ctx, request)
	if err != nil && context.Cause(ctx) == context.Canceled {
		return 0, err // the node stops, which is no news
	}
	t.deps.Recorder.Exported(s, err == nil)
	if part := answer.GetPartialSuccess(); part.GetRejected() > 0 {
		t.deps.Report(s, fmt.Errorf("the collector rejected %d items of a request: %q", part.Rejected, part.ErrorMessage))
		return part.Rejected, nil
	}
	t.deps.Report(s, err)
	return 0, err
}

// isRetryable reports whether a request failed in a way that allows sending its data again.
func isRetryable(err error) bool {
	var f *failure
	return errors.As(err, &f) && !f.final
}
