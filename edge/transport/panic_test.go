package transport

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

// TestPanicIsLoggedWithItsStack verifies that a logged panic includes the stack trace,
// which is needed to find the bug.
func TestPanicIsLoggedWithItsStack(t *testing.T) {
	var log bytes.Buffer
	e := &core{log: slog.New(slog.NewTextHandler(&log, nil))}
	var none *core
	func() {
		defer func() { e.logPanic(recover()) }()
		none.stopping.Load()
	}()
	if !strings.Contains(log.String(), "transport.TestPanicIsLoggedWithItsStack") {
		t.Errorf("got %s, want the stack", &log)
	}
}
