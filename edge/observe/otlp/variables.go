package otlp

// Variable is one that ReadEnviron reads, for the documentation.
type Variable struct{ Name, Default, Doc string }

// Variables are all of them. Those that begin with OTEL_EXPORTER_OTLP_ exist for each signal
// as well.
var Variables = []Variable{
	{"OTEL_EXPORTER_OTLP_ENDPOINT", "", "The URL of the collector, such as http://127.0.0.1:4318. Nothing is exported without it."},
	{"OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf", "http/protobuf or grpc. Collectors usually serve gRPC on port 4317."},
	{"OTEL_EXPORTER_OTLP_HEADERS", "", "Headers for each request, such as api-key=secret,x=1."},
	{"OTEL_EXPORTER_OTLP_TIMEOUT", "10000", "The timeout of a request, in milliseconds. 0 means no timeout."},
	{"OTEL_EXPORTER_OTLP_COMPRESSION", "none", "gzip or none."},
	{"OTEL_EXPORTER_OTLP_CERTIFICATE", "", "The PEM file of the authority that signed the collector's certificate. Empty means the system's authorities."},
	{"OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", "", "The PEM file of the client certificate that this node presents to the collector."},
	{"OTEL_EXPORTER_OTLP_CLIENT_KEY", "", "The PEM file of the private key of the client certificate."},
	{"OTEL_EXPORTER_OTLP_INSECURE", "false", "true disables TLS for a gRPC endpoint that is written without http:// or https://."},
	{"OTEL_SERVICE_NAME", "hawser", "The resource attribute service.name. The node's id is exported as service.instance.id."},
	{"OTEL_RESOURCE_ATTRIBUTES", "", "More resource attributes, such as deployment.environment.name=test."},
	{"OTEL_METRICS_EXPORTER", "otlp", "otlp or none. /metrics is served in both cases."},
	{"OTEL_METRIC_EXPORT_INTERVAL", "60000", "The interval between exports of metrics, in milliseconds."},
	{"OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", "cumulative", "cumulative or delta; lowmemory is treated as delta. Use delta for backends that require it, such as Dynatrace and Datadog's direct intake. " +
		"With delta, the summary go_gc_duration_seconds is not exported, and counts may be exported twice if a response is lost."},
	{"OTEL_METRICS_EXEMPLAR_FILTER", "trace_based", "trace_based attaches sampled traces to histograms as exemplars; always_off does not. Prometheus stores exemplars from /metrics with --enable-feature=exemplar-storage."},
	{"OTEL_TRACES_EXPORTER", "otlp", "otlp or none."},
	{"OTEL_TRACES_SAMPLER", "parentbased_traceidratio", "always_on, always_off or traceidratio. With the prefix parentbased_, the node follows the sampling decision of the application or client that started a trace. A lost connection always has a span."},
	{"OTEL_TRACES_SAMPLER_ARG", "0.001", "The fraction of traces that traceidratio samples, from 0 to 1. If OTEL_TRACES_SAMPLER is set, the default is 1."},
	{"OTEL_BSP_MAX_QUEUE_SIZE", "2048", "The maximum number of spans that wait for export. Further spans are dropped."},
	{"OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "512", "The maximum number of spans in one request."},
	{"OTEL_BSP_SCHEDULE_DELAY", "5000", "How long a span may wait for a batch to fill, in milliseconds."},
	{"OTEL_PROPAGATORS", "tracecontext", "Only tracecontext is supported: the headers traceparent and tracestate."},
	{"OTEL_SDK_DISABLED", "false", "true disables the export."},
}
