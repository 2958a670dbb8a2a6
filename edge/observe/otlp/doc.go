// Package otlp exports a node's metrics and traces to an OpenTelemetry Collector or any
// other OTLP receiver. ReadEnviron reads the configuration from the standard OTEL_*
// environment variables. If no endpoint is set, the node does not create a Telemetry.
//
// Metrics and traces are called signals. Each signal has its own exporter. Metrics are
// gathered from the same registry as /metrics, so their names and meanings are identical.
// The sampling decision for a trace is normally made where the trace starts.
//
// The package does not use OpenTelemetry's exporters because they depend on grpc-go. The
// OTLP messages are defined in proto/otlp/v1.
//
// # Goroutines
//
// Telemetry.Run starts one goroutine per signal and waits for them to exit. Each goroutine
// has at most one request in flight.
//
// # Limits
//
//   - At most Config.Queue spans are queued. Further spans are dropped with the reason
//     "queue_full".
//   - A request contains at most Config.Batch spans.
//   - A request that exceeds Exporter.Timeout is treated as a retryable failure.
//   - A delay requested by the collector is capped at maxThrottle.
//   - At shutdown, spans that cannot be sent within shutdownTimeout are dropped with the
//     reason "stopped".
//
// A slow or unavailable collector never blocks the rest of the node. It only causes the
// span queue to fill and further spans to be dropped.
package otlp
