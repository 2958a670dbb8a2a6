package admission

import (
	"bytes"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
)

// uncounted is a Recorder that counts nothing.
type uncounted struct{}

func (uncounted) Refused(*Refusal) {}

// TestRefusedLine verifies that the debug log has the address and the reason of every refusal. If
// debug logging is off, the address of a repeated refusal must not be looked up.
func TestRefusedLine(t *testing.T) {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo} {
		var text bytes.Buffer
		a := New(Config{}, uncounted{}, slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{Level: level})))
		asked := false
		for range 2 {
			text.Reset()
			asked = false
			a.recordRefusal(nil, RefusePerIP, func() netip.Addr { asked = true; return netip.MustParseAddr("192.0.2.1") })
		}
		debug := level == slog.LevelDebug
		if line := text.String(); asked != debug || debug != strings.Contains(line, "remote=192.0.2.1 reason=per_ip status=429") {
			t.Errorf("%v: got %q, asked %v", level, line, asked)
		}
	}
}

// TestLimitPerAddressBegins sets a per-IP limit while uncounted sockets are open. It
// verifies that closing those sockets does not free the slot of a counted socket.
func TestLimitPerAddressBegins(t *testing.T) {
	a := New(Config{Limits: Limits{MaxConnsPerIP: 1}}, uncounted{}, slog.New(slog.DiscardHandler))
	from := netip.MustParseAddr("192.0.2.1")
	enter := func(want bool) Entry {
		t.Helper()
		in, _ := a.Enter(from, -1)
		if in.Counted != want {
			t.Errorf("entered %v, want %v", in.Counted, want)
		}
		return in
	}
	first := enter(true)
	a.Set(Limits{})
	second := enter(true)
	a.Set(Limits{MaxConnsPerIP: 1})
	a.Leave(second.Remote)
	enter(false)
	a.Leave(first.Remote)
	enter(true)
}
