package otlp

// Variable documents an environment variable that ReadEnviron reads.
type Variable struct{ Name, Default, Doc string }

// Variables lists the supported environment variables. Those whose names start with
// OTEL_EXPORTER_OTLP_ can also be set separately for metrics and for traces.
var Variables = []Variable{
	{"OTEL_EXPORTER_OTLP_ENDPOINT", "", "The URL of the collector, such as http://127.0.0.1:4318. Nothing is exported unless an endpoint is set."},
	{"OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf", "The export protocol: \"http/protobuf\" or \"grpc\". Collectors usually serve gRPC on port 4317."},
	{"OTEL_EXPORTER_OTLP_HEADERS", "", "Headers to send with each request, such as api-key=secret,x=1."},
	{"OTEL_EXPORTER_OTLP_TIMEOUT", "10000", "The timeout for each export request, in milliseconds. Set to 0 to disable the timeout."},
	{"OTEL_EXPORTER_OTLP_COMPRESSION", "none", "The compression algorithm for export requests: \"gzip\" or \"none\"."},
	{"OTEL_EXPORTER_OTLP_CERTIFICATE", "", "The PEM file that contains the CA certificate used to verify the collector. If this variable is not set, the system's trusted CAs are used."},
	{"OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE", "", "The PEM file that contains the client certificate that this node presents to the collector."},
	{"OTEL_EXPORTER_OTLP_CLIENT_KEY", "", "The PEM file that contains the client certificate's private key."},
	{"OTEL_EXPORTER_OTLP_INSECURE", "false", "Set to true to disable TLS for a gRPC endpoint that has no http:// or https:// prefix."},
	{"OTEL_SERVICE_NAME", "hawser", "The value of the service.name resource attribute. The node's ID is exported as service.instance.id."},
	{"OTEL_RESOURCE_ATTRIBUTES", "", "Additional resource attributes, such as deployment.environment.name=test."},
	{"OTEL_METRICS_EXPORTER", "otlp", "The metrics exporter: \"otlp\" or \"none\". The /metrics endpoint is served in either case."},
	{"OTEL_METRIC_EXPORT_INTERVAL", "60000", "The interval between metric exports, in milliseconds."},
	{"OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", "cumulative", "The aggregation temporality: \"cumulative\" or \"delta\". The value \"lowmemory\" is treated as \"delta\". Use \"delta\" for backends that require it, such as Dynatrace and Datadog's direct intake. " + "With \"delta\", the node does not export go_gc_duration_seconds, which is a summary metric. The node may also export the same counts twice if the collector's response is lost."},
	{"OTEL_METRICS_EXEMPLAR_FILTER", "trace_based", "Controls exemplars, which link histograms to sampled traces. Use \"trace_based\" to enable them or \"always_off\" to disable them. Prometheus stores exemplars from /metrics if it runs with --enable-feature=exemplar-storage."},
	{"OTEL_TRACES_EXPORTER", "otlp", "The trace exporter: \"otlp\" or \"none\"."},
	{"OTEL_TRACES_SAMPLER", "parentbased_traceidratio", "The sampler: \"always_on\", \"always_off\" or \"traceidratio\". If you add the prefix \"parentbased_\" to the sampler's name, the node uses the sampling decision of the backend or client that started the trace. A span is always recorded for a lost connection."},
	{"OTEL_TRACES_SAMPLER_ARG", "0.001", "The fraction of traces that the \"traceidratio\" sampler records, from 0 to 1. If OTEL_TRACES_SAMPLER is set explicitly, this variable defaults to 1."},
	{"OTEL_BSP_MAX_QUEUE_SIZE", "2048", "The maximum number of spans queued for export. Further spans are dropped."},
	{"OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "512", "The maximum number of spans in one request."},
	{"OTEL_BSP_SCHEDULE_DELAY", "5000", "How long a span may wait for a batch to fill, in milliseconds."},
	{"OTEL_PROPAGATORS", "tracecontext", "The format used to propagate trace context. The only supported value is \"tracecontext\", which uses the traceparent and tracestate headers."},
	{"OTEL_SDK_DISABLED", "false", "Set to true to disable all exports."},
}
