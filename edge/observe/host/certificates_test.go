package host

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/peer"
)

// TestExpiresSoon verifies that the metric stays 0 until the renewal of a certificate is overdue.
// ACME clients renew when a third of the lifetime is left.
func TestExpiresSoon(t *testing.T) {
	const day = 24 * time.Hour
	for _, tc := range []struct {
		lifetime, left time.Duration
		want           float64
	}{
		{365 * day, 31 * day, 0}, {365 * day, 29 * day, 1},
		{64 * day, 20 * day, 0}, {64 * day, 15 * day, 1},
		{45 * day, 14 * day, 0}, {45 * day, 11 * day, 1},
		{6 * day, 2 * day, 0}, {6 * day, day, 1}, {6 * day, -day, 1},
	} {
		end, c, registry := time.Now().Add(tc.left), new(Certificates), prometheus.NewRegistry()
		c.latest.Store(&[]validity{{setting: "edge.tls_cert_file", from: end.Add(-tc.lifetime), end: end}})
		registry.MustRegister(c)
		families, err := registry.Gather()
		if err != nil || families[0].GetName() != "hawser_node_certificate_expires_soon" {
			t.Fatalf("got %v, %v", families, err)
		}
		if got := families[0].Metric[0].GetGauge().GetValue(); got != tc.want {
			t.Errorf("%v of %v left: got %v, want %v", tc.left, tc.lifetime, got, tc.want)
		}
	}
}

// TestAuthorities verifies that a CA bundle is valid while any of its certificates is
// valid, whereas a chain requires all of them to be valid.
func TestAuthorities(t *testing.T) {
	now := time.Now()
	var both []byte
	for _, valid := range []time.Duration{time.Hour, 3 * time.Hour, 2 * time.Hour} {
		ca, err := peer.NewCA("test", now, valid)
		if err != nil {
			t.Fatal(err)
		}
		pair, err := ca.Pair()
		if err != nil {
			t.Fatal(err)
		}
		both = append(both, pair.Cert...)
	}
	file := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(file, both, 0o600); err != nil {
		t.Fatal(err)
	}
	for trusted, want := range map[bool]time.Duration{false: time.Hour, true: 3 * time.Hour} {
		f := certificateState{CertificateFile: CertificateFile{Path: file, IsCA: trusted}}
		if got, err := f.read(); err != nil || got.end.Sub(now).Round(time.Minute) != want {
			t.Errorf("trusted %v: got %v, %v, want %v", trusted, got.end.Sub(now), err, want)
		}
	}
}
