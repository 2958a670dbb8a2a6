package metrics_test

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

	"hawser/actors/ports"
	"hawser/cluster/peer/peertest"
	"hawser/cluster/presence"
	"hawser/cluster/regions/broadcast"
	"hawser/cluster/regions/homes"
	"hawser/cluster/regions/identity"
	"hawser/cluster/regions/mesh"
	"hawser/cluster/regions/users"
	"hawser/edge/auth"
	"hawser/edge/backend/filter/wasmtest"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
)

var rewrite = flag.Bool("rewrite", false, "write help.txt and the table of metrics.md")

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
// edge/node.
func (d described) scrape(t *testing.T) {
	t.Helper()
	lines := bufio.NewScanner(strings.NewReader(readMetrics(t)))
	var m metric
	for lines.Scan() {
		line := lines.Text()
		if rest, ok := strings.CutPrefix(line, "# HELP "); ok {
			m = metric{}
			m.name, m.help, _ = strings.Cut(rest, " ")
			m.help = strings.ReplaceAll(m.help, `\"`, `"`) // the exposition escapes quotes
		} else if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			_, m.kind, _ = strings.Cut(rest, " ")
		} else if _, known := d[m.name]; !known && (strings.HasPrefix(line, "hawser_") || strings.HasPrefix(line, "conn_")) {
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
	n, err := node.New(cfg, slog.New(slog.DiscardHandler))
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
	return get(t, "http://"+n.Addrs().Admin+"/metrics") + regionMetrics()
}

// regionMetrics returns the metrics of a node that has one link and problems with its settings.
func regionMetrics() string {
	registry, response := prometheus.NewRegistry(), httptest.NewRecorder()
	metrics.Register(registry, func() homes.Stats { return homes.Stats{Homes: []homes.HomeStats{{Region: "west"}}} })
	metrics.Register(registry, func() users.Stats { return users.Stats{} })
	metrics.Register(registry, func() []identity.Stats { return []identity.Stats{{Region: "west"}} })
	metrics.RegisterRegions(registry, func() []mesh.Stats { return []mesh.Stats{{Region: "west"}} }, func() uint64 { return 0 })
	metrics.Register(registry, func() []broadcast.Stats { return []broadcast.Stats{{Region: "west"}} })
	metrics.Register(registry, func() []presence.RegionStats { return []presence.RegionStats{{Region: "west"}} })
	metrics.RegisterSettings(registry, func() metrics.Settings {
		return metrics.Settings{Different: map[string][]string{"n2": {"channels"}}, PendingRestart: []string{"edge.listen"}}
	})
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return response.Body.String()
}

func get(t *testing.T, url string) string {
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

// TestDocument verifies that metrics.md lists every metric, and that each metric follows
// the naming conventions.
func TestDocument(t *testing.T) {
	all, declared := described{}, checkHelp(t)
	metrics.New(all)
	all.scrape(t)
	for _, name := range declared {
		if _, ok := all[name]; !ok {
			t.Errorf("%s is declared on a field, but its struct is not registered", name)
		}
	}
	for _, m := range all {
		checkForm(t, m)
	}
	compare(t, "../../../deploy/manual/reference/metrics.md", all)
}

// checkForm verifies the naming conventions. Names have the form
// hawser_<component>_<noun>_<unit>[_total] and use base units. No label may have a set of
// values that grows with the number of clients.
func checkForm(t *testing.T, m metric) {
	t.Helper()
	if (m.kind == "counter") != strings.HasSuffix(m.name, "_total") {
		t.Errorf("%s is a %s: want _total at counters and only there", m.name, m.kind)
	}
	if !strings.HasPrefix(m.name, "conn_") && !regexp.MustCompile(`^hawser_(actors|app|edge|auth|cluster|fabric|filter|hooks|journal|node|presence|region|route|telemetry|tenant|webhook)_[a-z_]+$`).MatchString(m.name) {
		t.Errorf("%s: want hawser_<room>_<noun>_<unit>", m.name)
	}
	if regexp.MustCompile(`_(ms|millis|milliseconds|minutes|kb|kib|mb)(_|$)`).MatchString(m.name) {
		t.Errorf("%s: want base units", m.name)
	}
	if !strings.HasSuffix(m.help, ".") {
		t.Errorf("%s: help %q: want a sentence", m.name, m.help)
	}
	for _, label := range strings.FieldsFunc(m.labels, func(r rune) bool { return r == ',' }) {
		if !slices.Contains([]string{"reason", "cause", "code", "kind", "node", "version", "engine", "backend", "setting", "ended_by", "from", "to", "state", "source", "target", "release", "tenant", "network", "protocol", "outcome", "limit", "class", "filter", "hook", "sha256", "region", "signal"}, label) {
			t.Errorf("%s has label %s: want only labels of bounded values", m.name, label)
		}
	}
}

func compare(t *testing.T, file string, all described) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile(`(?s)(<!-- metrics: [^\n]*-->\n).*?(<!-- end -->)`)
	if !block.Match(text) {
		t.Fatalf("%s has no table", file)
	}
	want := block.ReplaceAllString(string(text), "${1}\n"+strings.ReplaceAll(table(all), "$", "$$")+"\n${2}")
	update(t, file, want)
}

func table(all described) string {
	var b strings.Builder
	b.WriteString("| Metric | Type | Labels | Description |\n|---|---|---|---|\n")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", m.name, m.kind, strings.ReplaceAll(m.labels, ",", ", "), m.help)
	}
	return b.String()
}

// TestCounts calls each recorder method once and verifies the resulting values.
func TestCounts(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := metrics.New(registry)
	m.Opened()
	m.Closed(cause.Kicked, cause.EndOperator, time.Second, "")
	m.Closed(cause.Code(4999), cause.EndClose, time.Second, "") // a code defined by the client
	m.Command("subscribe")
	m.CommandError(404)
	m.CommandError(1234) // a code defined by the backend
	m.Delivered(3, 300)
	m.Dropped(ports.DropSlow, 2)
	m.Recovered(ports.RecoveredHot)
	m.HotEvicted(4)
	m.Refused(admission.RefuseOrigin)
	m.Refused(admission.RefuseEarly)
	m.Secured(true)
	m.StreamCommand("name")
	m.Handshake(time.Millisecond, true)
	m.Wrote(16, 1600, true)
	m.Read(7)
	m.Verified(auth.ReasonExpired)
	m.Canary(time.Millisecond)
	if c := m.Totals(); c.Opened != 1 || c.Closed[cause.Kicked] != 1 || c.Delivered != 3 || c.Dropped != 2 || c.Refused != 2 || c.Received != 1 ||
		c.ReceivedSize != 7 || c.Written != 1600 || c.Trips != 1 || c.TripTime != time.Millisecond {
		t.Errorf("got totals %+v, want what was counted", c)
	}
	got := gather(t, registry)
	for sample, want := range map[string]float64{
		"hawser_actors_opened_total":                1,
		"hawser_actors_closed_total kicked":         1,
		"hawser_actors_closed_total client_closed":  1,
		"hawser_actors_ended_total operator":        1,
		"hawser_actors_closed_total replaced":       0, // exists from startup, because rate() needs an initial sample
		"hawser_actors_lifetime_seconds":            2,
		"hawser_actors_commands_total subscribe":    1,
		"hawser_actors_command_errors_total 404":    1,
		"hawser_actors_command_errors_total app":    1,
		"hawser_actors_publications_total":          1,
		"hawser_actors_fanout_connections":          1,
		"hawser_actors_deliveries_total":            3,
		"hawser_actors_delivery_bytes_total":        300,
		"hawser_actors_dropped_total slow_consumer": 2,
		"hawser_actors_recoveries_total hot":        1,
		"hawser_actors_recoveries_total lost":       0,
		"hawser_actors_hot_evictions_total":         4,
		"hawser_edge_refused_total origin":          1,
		"hawser_edge_refused_total full":            0,
		"hawser_edge_tls_handshakes_total resumed":  1,
		"hawser_edge_tls_handshakes_total full":     0,
		"hawser_edge_stream_commands_total name":    1,
		"hawser_edge_early_data_total taken":        1,
		"hawser_edge_early_data_total refused":      1,
		"hawser_edge_handshakes_total":              1,
		"hawser_edge_handshake_seconds":             1,
		"hawser_edge_writes_total":                  1,
		"hawser_edge_written_frames_total":          16,
		"hawser_edge_written_bytes_total":           1600,
		"hawser_edge_blocked_writes_total":          1,
		"hawser_edge_read_messages_total":           1,
		"hawser_edge_read_bytes_total":              7,
		"hawser_auth_verifications_total expired":   1,
		"hawser_fabric_canary_seconds":              1,
	} {
		if value, found := got[sample]; !found || value != want {
			t.Errorf("%s: got %v (there: %v), want %v", sample, value, found, want)
		}
	}
}

// gather returns every sample, keyed by its name and label values. For a histogram, the
// value is the number of observations.
func gather(t *testing.T, registry *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	samples := map[string]float64{}
	for _, family := range families {
		for _, m := range family.Metric {
			name := family.GetName()
			for _, label := range m.Label {
				name += " " + label.GetValue()
			}
			if m.Histogram != nil {
				samples[name] = float64(m.Histogram.GetSampleCount())
			} else {
				samples[name] = m.Counter.GetValue()
			}
		}
	}
	return samples
}
