package transport

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// TestAcceptFailedLine verifies that accept errors are logged with a rate limit. When the
// process is out of file descriptors, accept fails again immediately.
func TestAcceptFailedLine(t *testing.T) {
	var text bytes.Buffer
	e := &core{log: slog.New(slog.NewTextHandler(&text, nil))}
	for range 100 {
		e.logAcceptError(errors.New("too many open files"))
	}
	if n := strings.Count(text.String(), "\n"); n == 0 || n > 2 {
		t.Errorf("got %d lines, want one", n)
	}
}
