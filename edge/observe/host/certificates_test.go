package host

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"hawser/cluster/peer"
)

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
