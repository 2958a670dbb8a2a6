//go:build slow

package host

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hawser/cluster/peer"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// TestCertificateEnds verifies that a warning is logged once a day, starting 30 days before
// expiry. One more message is logged when the certificate is replaced.
func TestCertificateEnds(t *testing.T) {
	testkit.Bubble(t, testCertificateEnds)
}

func testCertificateEnds(t *testing.T) {
	const day = 24 * time.Hour
	file := filepath.Join(t.TempDir(), "node.crt")
	ca, err := peer.NewCA("test", time.Now(), 10*365*day)
	if err != nil {
		t.Fatal(err)
	}
	issue := func() {
		pair, err := ca.IssueNode(peer.Identity{Cluster: "hawser", Node: "n1"}, nil, time.Now(), 365*day)
		if err == nil {
			err = os.WriteFile(file, pair.Cert, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	issue()
	var out bytes.Buffer
	c := NewCertificates("",
		[]CertificateFile{{Setting: "cluster.tls_cert_file", Path: file}, {Setting: "admin.tls_cert_file", Path: file}},
		conditions.NewLog(slog.New(slog.NewTextHandler(&out, nil))))
	pass := func(days, want int, text string) {
		t.Helper()
		out.Reset()
		for end := time.Now().Add(time.Duration(days) * day); time.Now().Before(end); <-time.After(time.Hour) {
			c.check(time.Now())
		}
		if n := strings.Count(out.String(), "\n"); n != want || !strings.Contains(out.String(), text) {
			t.Errorf("got %q, want %d lines with %q", out.String(), want, text)
		}
	}
	pass(335, 0, "")
	pass(3, 3, "the certificate expires in 28 days")
	got := c.Troubles(time.Now())
	if len(got) != 1 || !strings.Contains(got[0].GetWhat(), "cluster.tls_cert_file expires in 27 days") {
		t.Errorf("got %v, want one trouble, as there is one file", got)
	}
	issue()
	pass(1, 1, "the certificate was replaced")
	if got := c.Troubles(time.Now()); got != nil {
		t.Errorf("got %v, want no trouble", got)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	pass(330, 0, "") // the previously loaded certificate stays in use
	pass(35, 31, "the certificate expired on 2001-12-04")
}
