package acme

import (
	"fmt"
	"testing"
	"time"
)

const day = 24 * time.Hour

// TestBackoffStaysBelowRateLimit models the Let's Encrypt limit on failed validations, which
// is a token bucket of five that refills in one hour.
func TestBackoffStaysBelowRateLimit(t *testing.T) {
	for _, changing := range []bool{false, true} {
		o, tokens := orders{StartedAt: time.Unix(0, 0), Attempts: 1}, 4.0
		for range 100 {
			request := ""
			if changing {
				request = fmt.Sprint(o.Attempts)
			}
			at := o.nextOrderAt("", request)
			tokens = min(tokens+5*at.Sub(o.StartedAt).Hours(), 5) - 1
			if tokens < 0 {
				t.Fatalf("changing names %v: attempt %d exceeds the rate limit", changing, o.Attempts+1)
			}
			o = orders{StartedAt: at, Attempts: o.Attempts + 1, Request: request}
		}
	}
}

func TestIsName(t *testing.T) {
	for name, want := range map[string]bool{
		"ws.example.org":        true,
		"xn--bcher-kva.example": true,
		"intranet":              true,
		"":                      false,
		"*.example.org":         false,
		"192.0.2.1":             false,
		"::1":                   false,
		"example.org.":          false,
		"-a.example.org":        false,
		"a_b.example.org":       false,
		"example.org:443":       false,
		"wss://example.org":     false,
	} {
		if got := IsName(name); got != want {
			t.Errorf("IsName(%q): got %v, want %v", name, got, want)
		}
	}
}
