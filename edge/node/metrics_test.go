package node

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"hawser/cluster/fabric/journal"
	"hawser/cluster/optional/regions/broadcast"
	"hawser/cluster/optional/regions/homes"
	"hawser/cluster/optional/regions/identity"
	"hawser/cluster/optional/regions/mesh"
	"hawser/cluster/optional/regions/users"
	"hawser/cluster/peer/peertest"
	"hawser/cluster/presence"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/optional/filter/wasmtest"
)

var rewrite = flag.Bool("rewrite", false, "write the table of metrics.md")

// metric is one row of metrics.md.
type metric struct{ name, kind, labels, help string }

// described is a Registerer that records the registered metrics. It is needed because a
// labeled counter does not appear in a scrape until it has been used.
type described map[string]metric

var _ prometheus.Registerer = described{}

// desc parses the string form of a prometheus.Desc, which does not export its fields.
var desc = regexp.MustCompile(`^Desc\{fqName: "((?:hawser|conn)_.*?)", help: "(.*?)", (?:unit: ".*?", )?constLabels: \{\}, variableLabels: \{(.*?)\}\}$`)

// Register implements prometheus.Registerer. It ignores metrics that are not defined by
// hawser.
func (d described) Register(c prometheus.Collector) error {
	kind := ""
	switch c.(type) {
	case prometheus.Histogram, *prometheus.HistogramVec:
		kind = "histogram"
	case prometheus.Counter, *prometheus.CounterVec:
		kind = "counter"
	default:
		return nil // this collector's metrics are found by scraping
	}
	all := make(chan *prometheus.Desc)
	go func() { // the range loop below waits for this goroutine
		defer close(all)
		c.Describe(all)
	}()
	for one := range all {
		if m := desc.FindStringSubmatch(one.String()); m != nil {
			d[m[1]] = metric{name: m[1], kind: kind, help: strings.ReplaceAll(m[2], `\"`, `"`), labels: m[3]}
		}
	}
	return nil
}

// MustRegister implements prometheus.Registerer.
func (d described) MustRegister(all ...prometheus.Collector) {
	for _, c := range all {
		_ = d.Register(c) // always returns nil
	}
}

// Unregister implements prometheus.Registerer.
func (d described) Unregister(prometheus.Collector) bool { return false }

// scrape adds the metrics that a running node exposes, which include the gauges of
// its components.
func (d described) scrape(t *testing.T) {
	t.Helper()
	lines := bufio.NewScanner(strings.NewReader(readMetrics(t)))
	var m metric
	for lines.Scan() {
		line := lines.Text()
		isOwnSample := strings.HasPrefix(line, "hawser_") || strings.HasPrefix(line, "conn_")
		if rest, ok := strings.CutPrefix(line, "# HELP "); ok {
			m = metric{}
			m.name, m.help, _ = strings.Cut(rest, " ")
			m.help = strings.ReplaceAll(m.help, `\"`, `"`) // the exposition escapes quotes
		} else if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			_, m.kind, _ = strings.Cut(rest, " ")
		} else if _, known := d[m.name]; !known && isOwnSample {
			m.labels = labelsOf(line)
			d[m.name] = m
		}
	}
}

var labelName = regexp.MustCompile(`(\w+)="`)

// labelsOf returns the label names of a sample.
func labelsOf(sample string) string {
	var all []string
	for _, m := range labelName.FindAllStringSubmatch(sample, -1) {
		if m[1] != "le" { // the label of a histogram's buckets
			all = append(all, m[1])
		}
	}
	return strings.Join(all, ",")
}

// readMetrics starts a node with a certificate, reads its /metrics and stops it.
func readMetrics(t *testing.T) string {
	t.Helper()
	cfg := config.Dev()
	cfg.Edge.Listen, cfg.Admin.Listen, cfg.NATS.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Listen = "127.0.0.1:0"
	cfg.Node.DataDir = t.TempDir()
	files := peertest.NewCA(t).Files(t, "node-1")
	cfg.Edge.TLSCertFile, cfg.Edge.TLSKeyFile = files.Cert, files.Key
	module := filepath.Join(t.TempDir(), "allow.wasm")
	if err := os.WriteFile(module, wasmtest.Module{Handler: wasmtest.Allow}.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.Filters = []config.Filter{{Name: "allow", File: module, Connect: true}}
	cfg.Anomaly.Enabled = true
	n, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	select {
	case <-n.Started():
	case err := <-done:
		done <- err
		return ""
	}
	return getOK(t, "http://"+n.Addrs().Admin+"/metrics") + regionMetrics()
}

// regionMetrics returns the metrics of a leader that has one link and problems with its settings.
func regionMetrics() string {
	registry, response := prometheus.NewRegistry(), httptest.NewRecorder()
	metrics.Register(registry, func() homes.Stats { return homes.Stats{Homes: []homes.HomeStats{{Region: "west"}}} })
	metrics.Register(registry, func() users.Stats { return users.Stats{} })
	metrics.Register(registry, func() []identity.Stats { return []identity.Stats{{Region: "west"}} })
	metrics.Register(registry, func() mesh.Metrics { return mesh.Metrics{Links: []mesh.Stats{{Region: "west"}}} })
	metrics.Register(registry, func() []broadcast.Stats { return []broadcast.Stats{{Region: "west"}} })
	metrics.Register(registry, func() []presence.RegionStats { return []presence.RegionStats{{Region: "west"}} })
	metrics.RegisterDisconnects(registry, func(time.Duration) *journal.Figures { return new(journal.Figures) })
	metrics.RegisterSettings(registry, func() metrics.Settings {
		return metrics.Settings{
			Different:      map[string][]string{"n2": {"channels"}},
			PendingRestart: []string{"edge.listen"},
		}
	})
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response,
		httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return response.Body.String()
}

func getOK(t *testing.T, url string) string {
	t.Helper()
	defer http.DefaultClient.CloseIdleConnections()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %s, %v", url, response.Status, err)
	}
	return string(body)
}

// TestMetricsReference verifies that metrics.md lists every metric, and that each metric follows
// the naming conventions.
func TestMetricsReference(t *testing.T) {
	declared, err := os.ReadFile("../observe/metrics/help.txt")
	if err != nil {
		t.Fatal(err)
	}
	all := described{}
	metrics.New(all)
	all.scrape(t)
	for line := range strings.Lines(string(declared)) {
		name, _, _ := strings.Cut(line, " ")
		if _, ok := all[name]; !ok {
			t.Errorf("%s is declared on a field, but its struct is not registered", name)
		}
	}
	for _, m := range all {
		checkMetricForm(t, m)
	}
	compareMetricTable(t, "../../deploy/manual/reference/metrics.md", all)
}

// checkMetricForm verifies the naming conventions. Names have the form
// hawser_<component>_<noun>_<unit>[_total] and use base units. No label may have a set of
// values that grows with the number of clients.
func checkMetricForm(t *testing.T, m metric) {
	t.Helper()
	if (m.kind == "counter") != strings.HasSuffix(m.name, "_total") {
		t.Errorf("%s is a %s: want _total at counters and only there", m.name, m.kind)
	}
	if !strings.HasPrefix(m.name, "conn_") &&
		!regexp.MustCompile(`^hawser_(actors|app|edge|auth|cluster|fabric|filter|hooks|journal|node|presence|region|route|telemetry|tenant|webhook)_[a-z_]+$`).MatchString(m.name) {
		t.Errorf("%s: want hawser_<room>_<noun>_<unit>", m.name)
	}
	if regexp.MustCompile(`_(ms|millis|milliseconds|minutes|kb|kib|mb)(_|$)`).MatchString(m.name) {
		t.Errorf("%s: want base units", m.name)
	}
	if !strings.HasSuffix(m.help, ".") {
		t.Errorf("%s: help %q: want a sentence", m.name, m.help)
	}
	for _, label := range strings.FieldsFunc(m.labels, func(r rune) bool { return r == ',' }) {
		if !slices.Contains([]string{
			"reason", "cause", "code", "kind", "node", "version", "engine", "backend", "setting", "ended_by", "from",
			"to", "state", "source", "target", "release", "tenant", "network", "protocol", "outcome", "limit", "class",
			"filter", "hook", "sha256", "region", "signal", "period",
		}, label) {
			t.Errorf("%s has label %s: want only labels of bounded values", m.name, label)
		}
	}
}

func compareMetricTable(t *testing.T, file string, all described) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile(`(?s)(<!-- metrics: [^\n]*-->\n).*?(<!-- end -->)`)
	if !block.Match(text) {
		t.Fatalf("%s has no table", file)
	}
	want := block.ReplaceAllString(string(text), "${1}\n"+strings.ReplaceAll(metricTable(all), "$", "$$")+"\n${2}")
	switch {
	case string(text) == want:
	case *rewrite:
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s does not match the code: run go test ./edge/node -run TestMetricsReference -rewrite", file)
	}
}

// implied matches the phrases of a help text that the table's introduction and the metric's name make
// unnecessary. The help needs them, because Prometheus shows each text alone.
var implied = regexp.MustCompile(`^Number of |, in (bytes|seconds)\b|, otherwise 0\b|, and 0 otherwise\b`)

func metricTable(all described) string {
	var b strings.Builder
	b.WriteString("A metric that is 1 under a condition is 0 otherwise.\n\n")
	b.WriteString("| Metric | Type | Labels | Description |\n|---|---|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		help := implied.ReplaceAllString(m.help, "")
		help = strings.ToUpper(help[:1]) + help[1:]
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", m.name, m.kind, strings.ReplaceAll(m.labels, ",", ", "), help)
	}
	return b.String()
}
