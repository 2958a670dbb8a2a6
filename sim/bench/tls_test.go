//go:build slow

package bench

import (
	"os"
	"slices"
	"strings"
	"testing"

	"hawser/sim/bench/server"
)

func TestTLS(t *testing.T) {
	t.Parallel()
	o := tlsOptions{enabled: true}
	remove, err := o.createCertificate()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(remove)
	node, err := server.StartHawser(t.Context(), testProgram, o.hawserFlags()...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	target := []string{
		"fanout", "--url", "wss://" + node.Addrs.Edge + "/ws/demo", "--admin", "", "--nats", "", "--conns", "10",
		"--duration", "20ms", "--bursts", "4",
	}
	for _, flags := range [][]string{
		{"--payload", "40000"}, // each message spans several records
		{"--engine", "goroutine", "--key-exchange", "x25519mlkem768"},
	} {
		r, err := runBench(t, slices.Concat(target, flags, []string{"--ca-file", o.caFile})...)
		if err != nil {
			t.Fatalf("%q: %v", flags, err)
		}
		wantValue(t, r.Runs[0], "deliveries_count", above)
		wantValue(t, r.Runs[0], "lost_count", zero)
		notes := strings.Join(r.Notes, "\n")
		if !strings.Contains(notes, "TLS 1.3") || strings.Contains(notes, "MLKEM") != (len(flags) > 2) {
			t.Errorf("%q: the notes do not name the key exchange: %q", flags, r.Notes)
		}
	}
	if _, err := runBench(t, target...); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("untrusted certificate: got %v, want a certificate error", err)
	}
}

func TestCrowdWithTLS(t *testing.T) {
	startsMany(t)
	t.Parallel()
	r, err := runBench(t, "crowd", "--tls", "--servers", "1", "--conns", "20", "--duration", "10ms")
	if err != nil {
		t.Fatal(err)
	}
	wantValue(t, r.Runs[0], "answered_count", func(v float64) bool { return v == 20 })
}

// TestOtherProducts runs all scenarios on the products whose paths are in HAWSER_BENCH_BUN and
// HAWSER_BENCH_CENTRIFUGO.
func TestOtherProducts(t *testing.T) {
	bun, centrifugo := os.Getenv("HAWSER_BENCH_BUN"), os.Getenv("HAWSER_BENCH_CENTRIFUGO")
	if bun == "" && centrifugo == "" {
		t.Skip("set HAWSER_BENCH_BUN or HAWSER_BENCH_CENTRIFUGO to the path of the program")
	}
	r, err := runBench(t, "all", "--spawn", "--tls", "--bun", bun, "--centrifugo", centrifugo, "--conns", "20",
		"--duration", "50ms", "--bursts", "16")
	if err != nil {
		t.Fatal(err)
	}
	for _, run := range r.Runs {
		switch run.Scenario {
		case "idle":
			wantValue(t, run, "rss_after_traffic_bytes_per_connection", func(float64) bool { return true })
		case "fanout":
			wantValue(t, run, "deliveries_count", above)
			wantValue(t, run, "lost_count", zero)
		default:
			wantValue(t, run, "failed_count", zero)
		}
	}
	if len(r.Runs) < 2*len(scenarios) {
		t.Errorf("got %d runs, want every scenario on at least two servers", len(r.Runs))
	}
}

func TestInvalidTLSAndProductFlags(t *testing.T) {
	for want, flags := range map[string][]string{
		"--tls requires --spawn": {"--tls"},
		"does not support --tls": {"--spawn", "--tls", "--compare", "bare-gws"},
		"--key-exchange":         {"--spawn", "--key-exchange", "rsa"},
		"require --spawn":        {"--bun", "bun"},
		"--centrifugo:":          {"--spawn", "--centrifugo", "./missing"},
	} {
		_, err := runBench(t, append([]string{"idle"}, flags...)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error that contains %q", flags, err, want)
		}
	}
}
