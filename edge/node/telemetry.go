package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/journal/losses"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/observe/otlp"
	"hawser/proto/names"
	"hawser/proto/support/conditions"
)

// openTelemetry creates the OpenTelemetry exporter for metrics and traces. It does nothing
// if no collector is configured.
func (n *Node) openTelemetry(cfg config.Config, registry *prometheus.Registry, m *metrics.Metrics) {
	if !cfg.Telemetry.Enabled() {
		return
	}
	if cfg.Telemetry.Exemplars {
		m.EnableExemplars()
	}
	away := map[otlp.Signal]*conditions.Condition{}
	for signal, to := range map[otlp.Signal]otlp.Exporter{otlp.Metrics: cfg.Telemetry.Metrics, otlp.Traces: cfg.Telemetry.Traces} {
		away[signal] = n.conditions.New(conditions.Kind{Began: "OpenTelemetry collector is not accepting " + string(signal), Over: "OpenTelemetry collector is accepting " + string(signal) + " again",
			Grace: conditions.DefaultGrace}, "url", names.RedactURLs(to.URL))
	}
	n.telemetry = otlp.New(cfg.Telemetry, otlp.Deps{Node: cfg.Node.ID, Version: n.version, Gatherer: registry, Recorder: m, Lost: losses.IsLoss,
		Report: func(s otlp.Signal, err error) { away[s].Report(err) }})
}
