package certs

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"hawser/cluster/peer"
)

// TestHalfReplacedCertificate verifies that the old key pair stays in use if only the
// certificate is replaced, and that the problem is logged once.
func TestHalfReplacedCertificate(t *testing.T) {
	ca, err := peer.NewCA("test", time.Now(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	issue := func() (certFile, keyFile string) {
		issued, err := ca.IssueNode(peer.Identity{Cluster: "hawser", Node: "n1"}, []string{"127.0.0.1"}, time.Now(), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		if certFile, keyFile, err = issued.WriteFiles(t.TempDir(), "n1"); err != nil {
			t.Fatal(err)
		}
		return certFile, keyFile
	}
	certFile, keyFile := issue()
	newCert, newKey := issue()
	var out bytes.Buffer
	c := &certificateReloader{section: "edge", certFile: certFile, keyFile: keyFile, log: slog.New(slog.NewTextHandler(&out, nil))}
	old, err := c.get(nil)
	if err != nil {
		t.Fatal(err)
	}
	replace := func(path, by string) {
		text, err := os.ReadFile(by)
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err == nil {
			err = os.Chtimes(path, time.Time{}, time.Now().Add(time.Hour)) // ensures a different modification time on any file system
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	replace(certFile, newCert)
	for range 3 {
		c.checkedAt = time.Time{}
		if got, err := c.get(nil); err != nil || got != old {
			t.Fatalf("got %p, %v, want the old certificate", got, err)
		}
	}
	if n := strings.Count(out.String(), "the old one is still in use"); n != 1 || !strings.Contains(out.String(), certFile) {
		t.Errorf("got %q, want one line that names the files", out.String())
	}
	replace(keyFile, newKey)
	c.checkedAt = time.Time{}
	if got, err := c.get(nil); err != nil || got == old {
		t.Errorf("got the old certificate, %v, want the new one", err)
	}
}
