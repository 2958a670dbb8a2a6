package otlp

import (
	"fmt"
	"maps"
	"math"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/proto/names"
)

// Prefix is the common prefix of the environment variables that ReadEnviron reads.
const Prefix = "OTEL_"

// ReadEnviron builds a Config from the standard OpenTelemetry environment variables. Each
// entry of environ has the form NAME=value. If a name is repeated, the last value is used.
//
// Invalid and unsupported settings are ignored, so that a mistake in the telemetry
// configuration cannot prevent the node from starting. ReadEnviron returns a warning for
// these settings in its second result.
//
// See https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/.
func ReadEnviron(environ []string) (c Config, notes []string) {
	r := envReader{vars: map[string]string{}, read: map[string]bool{}}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if value = strings.TrimSpace(value); strings.HasPrefix(name, Prefix) {
			r.vars[name] = value
		}
	}
	maps.DeleteFunc(r.vars, func(_, value string) bool { return value == "" }) // the specification treats an empty value as unset
	if r.get(exporterPrefix+"ENDPOINT", exporterPrefix+"METRICS_ENDPOINT", exporterPrefix+"TRACES_ENDPOINT") == "" {
		return Config{}, nil // any other OTEL_* variables may be intended for another program
	}
	c = r.readAll()
	r.warnUnsupported()
	if !c.Enabled() {
		c = Config{}
	}
	return c, r.notes
}

// readAll builds a Config from all supported variables.
func (r *envReader) readAll() (c Config) {
	if r.readEnum("false", "OTEL_SDK_DISABLED", "true", "false") == "false" {
		c.Metrics, c.Traces = r.readExporter("METRICS"), r.readExporter("TRACES")
	}
	c.Resource = r.readResource()
	c.Interval = r.readMillis(DefaultInterval, 1, "OTEL_METRIC_EXPORT_INTERVAL")
	c.Sampler = r.readSampler()
	c.Queue = r.readSize(DefaultQueue, "OTEL_BSP_MAX_QUEUE_SIZE")
	c.Batch = min(r.readSize(DefaultBatch, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE"), c.Queue)
	c.Delay = r.readMillis(DefaultDelay, 0, "OTEL_BSP_SCHEDULE_DELAY")
	c.Exemplars = r.readEnum("trace_based", "OTEL_METRICS_EXEMPLAR_FILTER", "trace_based", "always_off") == "trace_based"
	c.Delta = r.readEnum("cumulative", "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", "cumulative", "delta", "lowmemory") != "cumulative"
	r.readEnum("explicit_bucket_histogram", "OTEL_EXPORTER_OTLP_METRICS_DEFAULT_HISTOGRAM_AGGREGATION", "explicit_bucket_histogram")
	for _, name := range strings.Split(strings.ToLower(r.get("OTEL_PROPAGATORS")), ",") {
		if name = strings.TrimSpace(name); name != "" && name != "tracecontext" {
			r.warnf("OTEL_PROPAGATORS: %q is not supported; the only supported propagator is \"tracecontext\"", name)
		}
	}
	return c
}

// envReader reads environment variables and records the name of each variable that it
// reads.
type envReader struct {
	vars  map[string]string
	read  map[string]bool
	notes []string
}

// warnf records a warning. It skips duplicates, because a variable may be read once for
// each signal.
func (r *envReader) warnf(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.notes, text) {
		r.notes = append(r.notes, text)
	}
}

// get returns the value of the first of the named variables that is set.
func (r *envReader) get(names ...string) string {
	_, value := r.firstSetVariable(names...)
	return value
}

func (r *envReader) firstSetVariable(names ...string) (name, value string) {
	for _, n := range names {
		r.read[n] = true
		if name == "" && r.vars[n] != "" {
			name, value = n, r.vars[n]
		}
	}
	return name, value
}

// warnUnsupported records a warning about the variables that were set but never read.
func (r *envReader) warnUnsupported() {
	var left []string
	for _, name := range slices.Sorted(maps.Keys(r.vars)) {
		if !r.read[name] {
			left = append(left, strconv.Quote(name))
		}
	}
	if len(left) > 0 {
		r.warnf("ignoring unsupported variables: %s", strings.ReplaceAll(strings.Join(left, ", "), `"`, ""))
	}
}

// readEnum reads a variable whose value must be one of the given words, ignoring case.
func (r *envReader) readEnum(fallback, name string, words ...string) string {
	value := strings.ToLower(r.get(name))
	if value == "" || slices.Contains(words, value) {
		if value == "" {
			return fallback
		}
		return value
	}
	r.warnf("%s: %q is not supported (must be %s); using %s", name, value, strings.Join(words, " or "), fallback)
	return fallback
}

// readInt reads an integer between the given minimum and the specification's maximum of
// 2^31-1.
func (r *envReader) readInt(fallback, least int, name string) int {
	value := r.get(name)
	if value == "" {
		return fallback
	}
	n, err := strconv.Atoi(value)
	if err != nil || n < least || n > math.MaxInt32 {
		r.warnf("%s: %q must be an integer between %d and %d; using %d", name, value, least, math.MaxInt32, fallback)
		return fallback
	}
	return n
}

// readSize reads a queue or batch size, and caps it at 65,536 to limit memory use.
func (r *envReader) readSize(fallback int, name string) int {
	const most = 1 << 16
	return min(r.readInt(fallback, 1, name), most)
}

func (r *envReader) readMillis(fallback time.Duration, least int, name string) time.Duration {
	return time.Duration(r.readInt(int(fallback.Milliseconds()), least, name)) * time.Millisecond
}

// exporterPrefix is the prefix of the environment variables that can also be set separately
// for metrics and for traces.
const exporterPrefix = "OTEL_EXPORTER_OTLP_"

// signalName returns the name of the variant of an environment variable that applies to
// only one signal, METRICS or TRACES.
func signalName(signal, variable string) string {
	return exporterPrefix + signal + "_" + strings.TrimPrefix(variable, exporterPrefix)
}

// readExporter reads the exporter settings for a signal, which is METRICS or TRACES.
func (r *envReader) readExporter(signal string) (x Exporter) {
	var none Exporter
	chosenName := "OTEL_" + signal + "_EXPORTER"
	chosen := strings.Split(strings.ReplaceAll(strings.ToLower(r.get(chosenName)), " ", ""), ",")
	both := func(name string) [2]string {
		return [2]string{signalName(signal, exporterPrefix+name), exporterPrefix + name}
	}
	two := func(name string) (string, string) { b := both(name); return r.firstSetVariable(b[0], b[1]) }
	// An invalid value in a variable specific to metrics or traces is treated as unset, so
	// the general variable applies instead.
	word := func(name string, words ...string) string {
		return r.readEnum(r.readEnum(words[0], both(name)[1], words...), both(name)[0], words...)
	}

	name, endpoint := two("ENDPOINT")
	x.GRPC = word("PROTOCOL", "http/protobuf", "grpc") == "grpc"
	insecure := word("INSECURE", "false", "true") == "true"
	headersName, headers := two("HEADERS")
	x.Gzip = word("COMPRESSION", "none", "gzip") == "gzip"
	_, x.CAFile = two("CERTIFICATE")
	_, x.CertFile = two("CLIENT_CERTIFICATE")
	_, x.KeyFile = two("CLIENT_KEY")
	timeout := both("TIMEOUT")
	x.Timeout = r.readMillis(r.readMillis(DefaultTimeout, 0, timeout[1]), 0, timeout[0])
	switch {
	case endpoint == "" || slices.Contains(chosen, "none"):
		return none
	case chosen[0] != "" && !slices.Contains(chosen, "otlp"):
		r.warnf("%s: %q is not supported (must be \"otlp\" or \"none\"); %s will not be exported", chosenName, strings.Join(chosen, ","), strings.ToLower(signal))
		return none
	}
	var err error
	own := name == both("ENDPOINT")[0]
	if x.URL, err = exportURL(endpoint, x.GRPC, insecure, own, strings.ToLower(signal)); err != nil {
		r.warnf("%s: %v; %s will not be exported", name, err, strings.ToLower(signal))
		return none
	}
	if x.Header, err = parseHeaders(headers); err != nil {
		r.warnf("%s: %v; ignoring these headers", headersName, err)
	}
	if err := r.checkFiles(x); err != nil {
		r.warnf("%s: %v; %s will not be exported", name, err, strings.ToLower(signal))
		return none
	}
	return x
}

// checkFiles returns an error if a TLS file is missing. It also checks that the client
// certificate and its key are configured together.
func (r *envReader) checkFiles(x Exporter) error {
	if (x.CertFile == "") != (x.KeyFile == "") {
		return fmt.Errorf("OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY must be set together")
	}
	for _, path := range []string{x.CAFile, x.CertFile, x.KeyFile} {
		if path == "" {
			continue
		}
		if _, err := os.Stat(path); err != nil {
			return err
		}
	}
	return nil
}

// exportURL returns the URL to which one signal (metrics or traces) is exported. If both
// signals share the endpoint, the signal's path is appended. An endpoint that is specific
// to one signal is used unchanged. A gRPC endpoint may omit the scheme, and its path is
// ignored.
func exportURL(endpoint string, grpc, insecure, own bool, signal string) (string, error) {
	if grpc && !strings.Contains(endpoint, "://") {
		scheme := "https://"
		if insecure {
			scheme = "http://"
		}
		endpoint = scheme + endpoint
	}
	u, err := url.Parse(endpoint)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return "", fmt.Errorf("must be a URL such as http://127.0.0.1:4318")
	case u.User != nil:
		return "", fmt.Errorf("the URL must not contain credentials (use OTEL_EXPORTER_OTLP_HEADERS instead)")
	case grpc:
		return u.Scheme + "://" + u.Host, nil
	case own:
		return u.String(), nil
	}
	return u.JoinPath("v1", signal).String(), nil
}

// parseHeaders parses comma-separated name=value pairs whose values are percent-encoded.
func parseHeaders(text string) (map[string]string, error) {
	all := map[string]string{}
	for _, pair := range strings.Split(text, ",") {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if !ok || err != nil || !isHeaderName(name) || strings.ContainsFunc(value, isControl) {
			return nil, fmt.Errorf("must be comma-separated name=value pairs with percent-encoded values") // omit the input, which may contain a secret
		}
		all[name] = value
	}
	return all, nil
}

// isHeaderName reports whether name is a token as defined in RFC 9110 §5.6.2. Package
// net/http rejects other header names.
func isHeaderName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c) })
}

func isControl(c rune) bool { return !names.IsPlain(c) }

// readResource reads the resource attributes and the service name.
func (r *envReader) readResource() []Attribute {
	const variable = "OTEL_RESOURCE_ATTRIBUTES"
	attrs := map[string]string{}
	for _, pair := range strings.Split(r.get(variable), ",") {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if name = strings.TrimSpace(name); !ok || err != nil || name == "" {
			r.warnf("%s: must be comma-separated key=value pairs with percent-encoded values; ignoring the variable", variable) // the OpenTelemetry specification requires discarding the whole value
			clear(attrs)
			break
		}
		attrs[name] = value
	}
	if name := r.get("OTEL_SERVICE_NAME"); name != "" {
		attrs["service.name"] = name
	}
	var all []Attribute
	for _, key := range slices.Sorted(maps.Keys(attrs)) {
		all = append(all, Attribute{key, attrs[key]})
	}
	return all
}

func (r *envReader) readSampler() Sampler {
	const variable = "OTEL_TRACES_SAMPLER"
	s := Sampler{Ratio: DefaultRatio, Parent: true}
	name := r.readEnum("parentbased_traceidratio", variable, "parentbased_traceidratio", "traceidratio", "parentbased_always_on", "always_on", "parentbased_always_off", "always_off")
	argument := r.get(variable + "_ARG")
	var ratio string
	switch rest, parent := strings.CutPrefix(name, "parentbased_"); rest {
	case "always_on":
		s = Sampler{1, parent}
	case "always_off":
		s = Sampler{0, parent}
	case "traceidratio":
		s.Parent, ratio = parent, argument
		if r.get(variable) != "" {
			s.Ratio = 1 // the default in the OpenTelemetry specification
		}
	}
	if ratio != "" {
		given, err := strconv.ParseFloat(ratio, 64)
		if err != nil || !(given >= 0 && given <= 1) {
			r.warnf("%s_ARG: %q must be a number between 0 and 1; using %v", variable, ratio, s.Ratio)
			return s
		}
		s.Ratio = given
	}
	return s
}
