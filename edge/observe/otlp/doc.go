// Package otlp sends the metrics and traces of a node to an OpenTelemetry Collector, or
// to any program that speaks OTLP. ReadEnviron has the variables that configure it; without
// an endpoint there is no Telemetry.
//
// # Vocabulary
//
//   - Signal: metrics or traces. Each has a way to the collector of its own.
//   - Span: a piece of work with its beginning and end, in a trace.
//   - Sampled: to be recorded. That is decided where a trace begins.
//
// Metrics are those of /metrics, read from the same registry, so a name means the same in
// both. OpenTelemetry's own exporters are not used, as they bring grpc-go; proto/otlp/v1 has
// the messages.
//
// # Goroutines
//
// Telemetry.Run has one for each signal, and waits for both.
//
// # Limits
//
//	what                        limit                  beyond it
//	spans that wait             Config.Queue           the new one is lost (queue_full)
//	spans in a request          Config.Batch           the next request
//	time for an answer          Exporter.Timeout       as if it was refused for now
//	pause that a collector asks maxThrottle            the next request is sent
//	requests under way          one for each signal
//	what is left at the end     stopWithin             lost (stopped)
//
// A collector that is away, slow or broken costs what waits for it, and the spans beyond
// that. Nothing else waits for it.
package otlp
