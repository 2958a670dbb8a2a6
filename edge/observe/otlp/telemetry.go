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

// Recorder counts the results of exports. It is implemented by package
// edge/observe/metrics.
type Recorder interface {
	// Exported counts an export request and records whether the collector accepted it.
	Exported(signal Signal, taken bool)
	// SpansSent counts spans that the collector accepted. SpansLost counts dropped and
	// rejected spans.
	SpansSent(n int)
	SpansLost(why Loss, n int)
}

// Signal is a kind of telemetry.
type Signal string

// The supported signals.
const (
	Metrics Signal = "metrics"
	Traces  Signal = "traces"
)

// Signals lists every Signal, for use as metric label values.
var Signals = [...]Signal{Metrics, Traces}

// Loss is the reason why a span was dropped instead of exported.
type Loss string

// The reasons why a span can be dropped.
const (
	QueueFull Loss = "queue_full" // the queue already held Config.Queue spans
	Refused   Loss = "refused"    // the collector rejected the span or the entire request
	Stopped   Loss = "stopped"    // the span could not be sent before shutdown
)

// Losses lists every Loss, for use as metric label values.
var Losses = [...]Loss{QueueFull, Refused, Stopped}

// Deps holds the dependencies of a Telemetry.
type Deps struct {
	Node, Version string
	Gatherer      prometheus.Gatherer
	Recorder      Recorder
	// Lost reports whether a close cause counts as a lost connection. A span is always
	// recorded for a lost connection.
	Lost func(cause.Code) bool
	// Report is called with the result of each export request. The error is nil if the
	// collector accepted the request.
	Report func(s Signal, err error)
}

// Telemetry exports the metrics and spans of one node. Its methods are safe for concurrent
// use.
type Telemetry struct {
	// Immutable after New.
	cfg      Config
	deps     Deps
	began    time.Time
	resource *otlpv1.Resource
	scope    *otlpv1.Scope
	full     chan struct{} // wakes spansLoop when a batch is ready; capacity 1, never closed

	mu    sync.Mutex
	spans []*otlpv1.Span // guarded by mu; at most Config.Queue queued spans
}

// New returns a Telemetry. Call Run to start exporting.
func New(cfg Config, d Deps) *Telemetry {
	return &Telemetry{cfg: cfg, deps: d, began: time.Now(), resource: newResource(cfg, d), scope: &otlpv1.Scope{Name: "hawser", Version: d.Version},
		full: make(chan struct{}, 1)}
}

// newResource returns the operator's resource attributes, adding defaults for the service
// name, version and instance ID.
func newResource(cfg Config, d Deps) *otlpv1.Resource {
	all := slices.Clone(cfg.Resource)
	for _, own := range []Attribute{{"service.name", "hawser"}, {"service.version", d.Version}, {"service.instance.id", d.Node}} {
		if !slices.ContainsFunc(all, func(a Attribute) bool { return a.Key == own.Key }) {
			all = append(all, own)
		}
	}
	r := new(otlpv1.Resource)
	for _, a := range all {
		r.Attributes = append(r.Attributes, stringAttr(a.Key, a.Value))
	}
	return r
}

// shutdownTimeout limits how long the final export may take when the node stops.
const shutdownTimeout = 2 * time.Second

// Run exports metrics and spans until ctx is done. It then flushes the remaining data and
// returns.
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

// metricsLoop exports all metrics once per Config.Interval. A failed request is not
// retried, because the next request includes the missed counts.
func (t *Telemetry) metricsLoop(ctx context.Context) {
	c := &client{exporter: t.cfg.Metrics, method: "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"}
	defer c.close()
	ticker := time.NewTicker(t.cfg.Interval)
	defer ticker.Stop()
	var exported baseline
	for {
		select {
		case <-ticker.C:
			exported = t.sendMetrics(ctx, c, exported)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
			defer cancel()
			t.sendMetrics(last, c, exported)
			return
		}
	}
}

// sendMetrics exports the current metrics unless the collector has requested a delay. It
// returns the baseline for the next export, which is used if Config.Delta is set.
func (t *Telemetry) sendMetrics(ctx context.Context, c *client, exported baseline) baseline {
	if c.throttleRemaining() > 0 {
		return exported
	}
	families, err := t.deps.Gatherer.Gather()
	if err != nil && len(families) == 0 {
		t.deps.Report(Metrics, err)
		return exported
	}
	metrics, next := convertMetrics(families, t.began, time.Now()), exported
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

// send makes one export request and passes the result to Deps.Recorder and Deps.Report. If
// the collector accepted the request, the method returns the number of spans or data points
// that the collector nevertheless discarded.
func (t *Telemetry) send(ctx context.Context, s Signal, c *client, request proto.Message) (rejected int64, err error) {
	answer, err := c.send(ctx, request)
	if err != nil && context.Cause(ctx) == context.Canceled {
		return 0, err // cancellation at shutdown is not reported as a failure
	}
	t.deps.Recorder.Exported(s, err == nil)
	if part := answer.GetPartialSuccess(); part.GetRejected() > 0 {
		t.deps.Report(s, fmt.Errorf("the collector rejected %d of the items in an export request: %q", part.Rejected, part.ErrorMessage))
		return part.Rejected, nil
	}
	t.deps.Report(s, err)
	return 0, err
}

// isRetryable reports whether err is an export failure that can be retried.
func isRetryable(err error) bool {
	var f *failure
	return errors.As(err, &f) && !f.final
}
