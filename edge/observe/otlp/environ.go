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

// Prefix begins the names of the variables that ReadEnviron reads.
const Prefix = "OTEL_"

// ReadEnviron takes a Config from the variables that OpenTelemetry defines, as NAME=value;
// of two the last counts. What it cannot use it leaves out, and notes say so: a node is
// worth more than its telemetry.
// https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables/
func ReadEnviron(environ []string) (c Config, notes []string) {
	r := reader{vars: map[string]string{}, read: map[string]bool{}}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if value = strings.TrimSpace(value); strings.HasPrefix(name, Prefix) {
			r.vars[name] = value
		}
	}
	maps.DeleteFunc(r.vars, func(_, value string) bool { return value == "" }) // empty is not set, says the specification
	if r.get(otlp+"ENDPOINT", otlp+"METRICS_ENDPOINT", otlp+"TRACES_ENDPOINT") == "" {
		return Config{}, nil // the others may be meant for another program
	}
	c = r.readAll()
	r.unsupported()
	if !c.On() {
		c = Config{}
	}
	return c, r.notes
}

// readAll reads each variable.
func (r *reader) readAll() (c Config) {
	if r.word("false", "OTEL_SDK_DISABLED", "true", "false") == "false" {
		c.Metrics, c.Traces = r.exporter("METRICS"), r.exporter("TRACES")
	}
	c.Resource = r.resource()
	c.Interval = r.millis(DefaultInterval, 1, "OTEL_METRIC_EXPORT_INTERVAL")
	c.Sampler = r.sampler()
	c.Queue = r.count(DefaultQueue, "OTEL_BSP_MAX_QUEUE_SIZE")
	c.Batch = min(r.count(DefaultBatch, "OTEL_BSP_MAX_EXPORT_BATCH_SIZE"), c.Queue)
	c.Delay = r.millis(DefaultDelay, 0, "OTEL_BSP_SCHEDULE_DELAY")
	c.Exemplars = r.word("trace_based", "OTEL_METRICS_EXEMPLAR_FILTER", "trace_based", "always_off") == "trace_based"
	c.Delta = r.word("cumulative", "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE", "cumulative", "delta", "lowmemory") != "cumulative"
	r.word("explicit_bucket_histogram", "OTEL_EXPORTER_OTLP_METRICS_DEFAULT_HISTOGRAM_AGGREGATION", "explicit_bucket_histogram")
	for _, name := range strings.Split(strings.ToLower(r.get("OTEL_PROPAGATORS")), ",") {
		if name = strings.TrimSpace(name); name != "" && name != "tracecontext" {
			r.note("OTEL_PROPAGATORS: %q is not supported: only tracecontext is passed on", name)
		}
	}
	return c
}

// reader reads variables, and remembers which.
type reader struct {
	vars  map[string]string
	read  map[string]bool
	notes []string
}

// note records a warning once, although a variable may be read for each signal.
func (r *reader) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.notes, text) {
		r.notes = append(r.notes, text)
	}
}

// get returns the first of names that is set.
func (r *reader) get(names ...string) string {
	_, value := r.first(names...)
	return value
}

func (r *reader) first(names ...string) (name, value string) {
	for _, n := range names {
		r.read[n] = true
		if name == "" && r.vars[n] != "" {
			name, value = n, r.vars[n]
		}
	}
	return name, value
}

// unsupported notes the variables that mean nothing here.
func (r *reader) unsupported() {
	var left []string
	for _, name := range slices.Sorted(maps.Keys(r.vars)) {
		if !r.read[name] {
			left = append(left, strconv.Quote(name))
		}
	}
	if len(left) > 0 {
		r.note("not supported, and ignored: %s", strings.ReplaceAll(strings.Join(left, ", "), `"`, ""))
	}
}

// word reads one of several words, in any case.
func (r *reader) word(otherwise, name string, words ...string) string {
	value := strings.ToLower(r.get(name))
	if value == "" || slices.Contains(words, value) {
		if value == "" {
			return otherwise
		}
		return value
	}
	r.note("%s: %q is not supported: want %s; taken as %s", name, value, strings.Join(words, " or "), otherwise)
	return otherwise
}

// number reads an integer from least up to the specification's maximum.
func (r *reader) number(otherwise, least int, name string) int {
	value := r.get(name)
	if value == "" {
		return otherwise
	}
	n, err := strconv.Atoi(value)
	if err != nil || n < least || n > math.MaxInt32 {
		r.note("%s: %q: want a whole number from %d to %d; taken as %d", name, value, least, math.MaxInt32, otherwise)
		return otherwise
	}
	return n
}

// count is number for what takes memory.
func (r *reader) count(otherwise int, name string) int {
	const most = 1 << 16
	return min(r.number(otherwise, 1, name), most)
}

func (r *reader) millis(otherwise time.Duration, least int, name string) time.Duration {
	return time.Duration(r.number(int(otherwise.Milliseconds()), least, name)) * time.Millisecond
}

// otlp begins the names of the variables that exist for each signal as well.
const otlp = "OTEL_EXPORTER_OTLP_"

// signalName is a variable for one signal, METRICS or TRACES.
func signalName(signal, variable string) string {
	return otlp + signal + "_" + strings.TrimPrefix(variable, otlp)
}

// exporter reads where one signal goes: METRICS or TRACES.
func (r *reader) exporter(signal string) (x Exporter) {
	var none Exporter
	chosenName := "OTEL_" + signal + "_EXPORTER"
	chosen := strings.Split(strings.ReplaceAll(strings.ToLower(r.get(chosenName)), " ", ""), ",")
	both := func(name string) [2]string { return [2]string{signalName(signal, otlp+name), otlp + name} }
	two := func(name string) (string, string) { b := both(name); return r.first(b[0], b[1]) }
	// An invalid value counts as not set, so the general variable is the fallback of the signal's.
	word := func(name string, words ...string) string {
		return r.word(r.word(words[0], both(name)[1], words...), both(name)[0], words...)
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
	x.Timeout = r.millis(r.millis(DefaultTimeout, 0, timeout[1]), 0, timeout[0])
	switch {
	case endpoint == "" || slices.Contains(chosen, "none"):
		return none
	case chosen[0] != "" && !slices.Contains(chosen, "otlp"):
		r.note("%s: %q is not supported: want otlp or none; no %s are sent", chosenName, strings.Join(chosen, ","), strings.ToLower(signal))
		return none
	}
	var err error
	own := name == both("ENDPOINT")[0]
	if x.URL, err = target(endpoint, x.GRPC, insecure, own, strings.ToLower(signal)); err != nil {
		r.note("%s: %v: no %s are sent", name, err, strings.ToLower(signal))
		return none
	}
	if x.Header, err = headersOf(headers); err != nil {
		r.note("%s: %v: no headers are sent", headersName, err)
	}
	if err := r.checkFiles(x); err != nil {
		r.note("%s: %v: no %s are sent", name, err, strings.ToLower(signal))
		return none
	}
	return x
}

// checkFiles finds what would keep every connection from coming up.
func (r *reader) checkFiles(x Exporter) error {
	if (x.CertFile == "") != (x.KeyFile == "") {
		return fmt.Errorf("of OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY one is missing")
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

// target is the URL of a signal. One for all signals gets the path of the signal, one
// for this signal is taken as it is; gRPC has its own paths, and may have no scheme.
func target(endpoint string, grpc, insecure, own bool, signal string) (string, error) {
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
		return "", fmt.Errorf("want a URL such as http://127.0.0.1:4318")
	case u.User != nil:
		return "", fmt.Errorf("the URL has a user: OTEL_EXPORTER_OTLP_HEADERS is for that")
	case grpc:
		return u.Scheme + "://" + u.Host, nil
	case own:
		return u.String(), nil
	}
	return u.JoinPath("v1", signal).String(), nil
}

// headersOf reads name=value,name=value, with values as in a URL.
func headersOf(text string) (map[string]string, error) {
	all := map[string]string{}
	for _, pair := range strings.Split(text, ",") {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		name = strings.TrimSpace(name)
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if !ok || err != nil || !isHeaderName(name) || strings.ContainsFunc(value, isControl) {
			return nil, fmt.Errorf("want name=value pairs with commas between, as in a URL") // not the text, which may hold a secret
		}
		all[name] = value
	}
	return all, nil
}

// isHeaderName reports whether name is a token of RFC 9110 §5.6.2, which net/http wants.
func isHeaderName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c) })
}

func isControl(c rune) bool { return !names.IsPlain(c) }

// resource reads what the operator says of the process.
func (r *reader) resource() []Attribute {
	const variable = "OTEL_RESOURCE_ATTRIBUTES"
	said := map[string]string{}
	for _, pair := range strings.Split(r.get(variable), ",") {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		name, value, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(value))
		if name = strings.TrimSpace(name); !ok || err != nil || name == "" {
			r.note("%s: want key=value pairs with commas between, as in a URL: it is ignored", variable) // all of it, says the specification
			clear(said)
			break
		}
		said[name] = value
	}
	if name := r.get("OTEL_SERVICE_NAME"); name != "" {
		said["service.name"] = name
	}
	var all []Attribute
	for _, key := range slices.Sorted(maps.Keys(said)) {
		all = append(all, Attribute{key, said[key]})
	}
	return all
}

func (r *reader) sampler() Sampler {
	const variable = "OTEL_TRACES_SAMPLER"
	s := Sampler{Ratio: DefaultRatio, Parent: true}
	name := r.word("parentbased_traceidratio", variable, "parentbased_traceidratio", "traceidratio", "parentbased_always_on", "always_on", "parentbased_always_off", "always_off")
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
			s.Ratio = 1 // as the specification has it
		}
	}
	if ratio != "" {
		given, err := strconv.ParseFloat(ratio, 64)
		if err != nil || !(given >= 0 && given <= 1) {
			r.note("%s_ARG: %q: want a number from 0 to 1; taken as %v", variable, ratio, s.Ratio)
			return s
		}
		s.Ratio = given
	}
	return s
}
