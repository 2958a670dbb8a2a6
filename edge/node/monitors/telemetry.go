package monitors

import (
	"context"

	"hawser/cluster/fabric/journal/losses"
	"hawser/edge/node/component"
	"hawser/edge/observe/otlp"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// Telemetry exports metrics and traces to an OpenTelemetry collector.
type Telemetry struct {
	exporter *otlp.Telemetry // nil if no collector is configured
}

var _ component.Runner = (*Telemetry)(nil)

// NewTelemetry returns the component. It does nothing if no collector is configured.
func NewTelemetry(env component.Env) *Telemetry {
	t, cfg, m := new(Telemetry), env.Config(), env.Metrics
	if !cfg.Telemetry.Enabled() {
		return t
	}
	if cfg.Telemetry.Exemplars {
		m.EnableExemplars()
	}
	away := map[otlp.Signal]*conditions.Condition{}
	for signal, to := range map[otlp.Signal]otlp.Exporter{otlp.Metrics: cfg.Telemetry.Metrics, otlp.Traces: cfg.Telemetry.Traces} {
		away[signal] = env.Conditions.New(conditions.Kind{
			Began: "OpenTelemetry collector is not accepting " + string(signal),
			Over:  "OpenTelemetry collector is accepting " + string(signal) + " again",
			Grace: conditions.DefaultGrace,
		}, "url", names.RedactURLs(to.URL))
	}
	t.exporter = otlp.New(cfg.Telemetry, otlp.Deps{
		Node:     cfg.Node.ID,
		Version:  env.Version,
		Gatherer: env.Registry,
		Recorder: m,
		Lost:     losses.IsLoss,
		Report:   func(s otlp.Signal, err error) { away[s].Report(err) },
	})
	return t
}

// Exporter returns the exporter, or nil if no collector is configured. Its methods accept nil.
func (t *Telemetry) Exporter() *otlp.Telemetry { return t.exporter }

// Run implements component.Runner.
func (t *Telemetry) Run(ctx context.Context) {
	if t.exporter != nil {
		t.exporter.Run(ctx)
	}
}
