//go:build slow

package browser

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
)

// TestConsoleReportsApplications verifies that the console reports a backend's problems on
// a real node. The backend's connect hook is down, and some of its requests use an invalid
// API key.
func TestConsoleReportsApplications(t *testing.T) {
	t.Parallel()
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(hook.Close)
	b := newBrowser(t)
	n := startNode(t, serveAPI, func(c *config.Config) { c.Hooks.URL, c.Hooks.Connect = hook.URL, true })
	repeat(t, func() {
		for _, key := range []string{config.DevAppKey, "wrong"} {
			send(t, http.MethodPost, "http://"+n.addrs.App+"/v1/publish", "Authorization", "Bearer "+key,
				`{"tenant":"demo","channel":"chat","data":1}`)
		}
		send(t, http.MethodGet, "http://"+n.addrs.Edge+"/ws/demo?channel=chat", "Accept", "text/event-stream", "")
	})

	tab := b.Open("console", "http://"+n.addrs.Admin+"/console/")
	tab.Wait(id("findings"), "rejecting API calls")
	tab.Wait(id("findings"), "hook requests")
	tab.Wait(id("part-application/api")+`[data-state="warning"]`, "API calls are failing")
	tab.Wait(id("part-application/hooks")+`[data-state="failed"]`, "503")
	tab.Wait(id("curves")+":not([hidden])", "")
	for _, curve := range []struct{ chart, tone, name string }{ // a curve is colored only if it has been above 0
		{"publications", "main", "from the API"},
		{"api", "main", "calls"},
		{"api", "bad", "failed"},
		{"hooks", "main", "calls"},
		{"hooks", "bad", "failed"},
		{"trouble", "warn", "rejected connections"},
		{"closes", "bad", "auth unavailable"},
	} {
		tab.Wait(id("keys-"+curve.chart)+` li[data-tone="`+curve.tone+`"]`, curve.name)
	}
	tab.screenshot("applications")
	tab.Click(id("findings") + ` a[href="#runbook/api-calls-fail"]`)
	tab.Wait(id("runbook-title"), "API calls fail")
	tab.screenshot("runbook")
}

// repeat calls f five times a second until the test ends.
func repeat(t *testing.T, f func()) {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for range ticks.Each(t.Context(), 200*time.Millisecond) {
			f()
		}
	}()
	t.Cleanup(func() { <-stopped })
}

// send makes one request with one header. The test checks its effect, not its response.
func send(t *testing.T, method, url, header, value, body string) {
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Error(err)
		return
	}
	r.Header.Set(header, value)
	r.Close = true
	if response, err := http.DefaultClient.Do(r); err == nil {
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
	}
}
