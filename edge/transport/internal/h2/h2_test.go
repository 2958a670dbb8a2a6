package h2

import (
	"os"
	"strings"
	"testing"
)

// TestRestored: no program that this one starts finds another GODEBUG than this one did.
func TestRestored(t *testing.T) {
	if got := os.Getenv("GODEBUG"); strings.Contains(got, "http2xconnect") {
		t.Errorf("got GODEBUG=%s", got)
	}
}
