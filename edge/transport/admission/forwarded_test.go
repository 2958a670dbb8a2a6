package admission

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"
)

func TestClientOf(t *testing.T) {
	a := New(Config{ForwardedFrom: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fd00::/8")}}, uncounted{}, nil)
	for _, tt := range []struct {
		name  string
		lines []string
		want  string
	}{
		{"the client", []string{"203.0.113.9"}, "203.0.113.9"},
		{"two proxies", []string{"203.0.113.9, 10.1.2.3"}, "203.0.113.9"},
		{"a line of each", []string{"203.0.113.9", "10.1.2.3"}, "203.0.113.9"},
		{"invented by the client", []string{"198.51.100.1, 203.0.113.9"}, "203.0.113.9"},
		{"invented, and of a proxy", []string{"198.51.100.1,10.9.9.9,203.0.113.9,10.1.2.3"}, "203.0.113.9"},
		{"with a port", []string{"203.0.113.9:4711"}, "203.0.113.9"},
		{"IPv6", []string{"2001:db8::7"}, "2001:db8::7"},
		{"IPv6 in brackets", []string{"[2001:db8::7], fd00::1"}, "2001:db8::7"},
		{"IPv6 with a port", []string{"[2001:db8::7]:4711"}, "2001:db8::7"},
		{"IPv4 in IPv6", []string{"::ffff:203.0.113.9"}, "203.0.113.9"},
		{"with a zone", []string{"fe80::1%eth0"}, "fe80::1"},
		{"a client inside", []string{"10.7.7.7"}, "10.7.7.7"},
		{"unknown before a proxy", []string{"unknown, 10.1.2.3"}, "10.1.2.3"},
		{"unknown", []string{"unknown"}, "invalid IP"},
		{"empty", []string{""}, "invalid IP"},
		{"commas", []string{",,, ,"}, "invalid IP"},
		{"none", nil, "invalid IP"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := a.clientOf(http.Header{forwardedFor: tt.lines}).String(); got != tt.want {
				t.Errorf("%q: got %s, want %s", tt.lines, got, tt.want)
			}
		})
	}
}

// TestForwardedLine verifies that a refusal is logged with the client's address, not the
// proxy's.
func TestForwardedLine(t *testing.T) {
	var text bytes.Buffer
	proxy := netip.MustParseAddr("10.1.2.3")
	a := New(Config{ForwardedFrom: []netip.Prefix{netip.PrefixFrom(proxy, 32)}}, uncounted{}, slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{Level: slog.LevelDebug})))
	in, _ := a.Enter(proxy, -1)
	r, refusal := a.Route([]byte("GET /ws/demo HTTP/1.1\r\nHost: x\r\nX-Forwarded-For: 203.0.113.9\r\n\r\n"), &in)
	if refusal == nil {
		t.Fatal("a GET without an upgrade has passed")
	}
	a.Refuse(&in, r.HTTP, refusal)
	if !strings.Contains(text.String(), "remote=203.0.113.9") {
		t.Errorf("got %q, want the client's address", &text)
	}
}
