package h2

import (
	"os"
	"strings"
	"testing"
)

// TestRestored verifies that GODEBUG is restored, so that child processes do not inherit
// the change.
func TestRestored(t *testing.T) {
	if got := os.Getenv("GODEBUG"); strings.Contains(got, "http2xconnect") {
		t.Errorf("got GODEBUG=%s", got)
	}
}
