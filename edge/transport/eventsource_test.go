package transport

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"hawser/actors"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	"hawser/proto/support/channelrule"
)

const appOrigin = "https://app.example.org"

// fetch sends a request as a page from appOrigin would, and reads the whole response.
func (r *rig) fetch(t *testing.T, method, target string, header ...string) (*http.Response, string) {
	t.Helper()
	response := r.request(t, method, target, "",
		append([]string{"Accept", admission.TypeEvents, "Origin", appOrigin}, header...)...)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	h := response.Header
	if err != nil || h.Get("Access-Control-Allow-Origin") != appOrigin ||
		h.Get("Access-Control-Allow-Credentials") != "true" {
		t.Errorf("%s %s: got %v and %v, want a response that the page can read", method, target, err, h)
	}
	return response, string(body)
}

// TestEventSourcePermanentRefusals verifies that permanent refusals use an HTTP error
// status, which stops an EventSource from reconnecting.
func TestEventSourcePermanentRefusals(t *testing.T) {
	eachWay(t, func(t *testing.T, way string) {
		r := newRig(t, way, rigOptions{
			edge: func(c *Config) { c.Limits.Origins = []string{appOrigin} },
			actors: func(c *actors.Config) {
				c.Rules = []actors.Rule{
					{Pattern: "open", Subscribe: channelrule.Allow},
					{Pattern: "private", Subscribe: channelrule.ByToken},
				}
			},
		})
		for _, tt := range []struct {
			target, token string
			want          int
		}{
			{"/ws/demo?channel=open", "expired", 401},
			{"/ws/demo?channel=private", "ann", 403},
			{"/ws/demo?channel=unknown", "ann", 404},
			{"/ws/de.mo?channel=open", "ann", 404},
			{"/ws/demo?channel=open&recover=all", "ann", 400},
			{"/ws/demo?channel=open&filter=" + url.QueryEscape(`{"a":null}`), "ann", 400},
		} {
			response, body := r.fetch(t, "GET", tt.target, "Authorization", tt.token)
			if response.StatusCode != tt.want || !strings.HasPrefix(body, `{"error":`) {
				t.Errorf("%s: got %s %s, want %d", tt.target, response.Status, body, tt.want)
			}
		}
		r.until("no connection is left", func() bool { return r.system.Conns() == 0 })

		l := r.listen(t, "GET", "/ws/demo?channel=open", admission.TypeEvents, "")
		for _, c := range r.system.Snapshot() {
			c.Kick(cause.Kicked, 0)
		}
		for l.next() != "" {
		}
		response, body := r.fetch(t, "GET", "/ws/demo?channel=open", "Last-Event-ID", l.last)
		if response.StatusCode != 403 || !strings.Contains(body, "kicked") {
			t.Errorf("after a kick: got %s %s, want 403", response.Status, body)
		}
	})
}

// TestEventSourceOfOtherSoftware verifies that event streams work with requests from
// non-browser clients.
func TestEventSourceOfOtherSoftware(t *testing.T) {
	eachEngine(t, func(t *testing.T, engine string) {
		r := newRig(t, engine, rigOptions{edge: func(c *Config) { c.Limits.Origins = []string{appOrigin} }})
		h2c := []string{
			"Connection", "Upgrade, HTTP2-Settings", "Upgrade", "h2c", "HTTP2-Settings", "AAMAAABkAAQCAAAAAAIAAAAA",
		}
		r.listen(t, "POST", "/ws/demo", admission.TypeLines, connectCommand, h2c...).want("connected")
		l := r.listen(t, "GET", "/ws/demo?channel=chat", admission.TypeEvents, "", h2c...)
		if got := l.answer.Header.Get("Cache-Control"); !strings.Contains(got, "no-transform") {
			t.Errorf("got Cache-Control %q, want no-transform for compressing proxies", got)
		}
		response, _ := r.ask("GET /ws/health HTTP/1.1\nHost: x\nConnection: Upgrade\nUpgrade: h2c\n\n")
		if response.StatusCode != 200 {
			t.Errorf("health with h2c: got %s, want 200", response.Status)
		}
		if response, _ := r.ask("GET /ws/demo?channel=chat HTTP/1.1\nHost: x\n\n"); response.StatusCode != 200 {
			t.Errorf("without Accept: got %s, want 200", response.Status)
		}
		l.want("connected")
		l.want("subscribed")
		polyfill := r.listen(t, "GET", "/ws/demo?channel=chat&lastEventId="+url.QueryEscape(l.last),
			admission.TypeEvents, "")
		polyfill.want("connected")
		polyfill.want(`gap {"channel":"chat"}`)

		const requested = "authorization,cache-control,traceparent"
		if response, _ := r.fetch(t, "OPTIONS", "/ws/demo", "Access-Control-Request-Headers",
			requested); response.Header.Get("Access-Control-Allow-Headers") != requested {
			t.Errorf("preflight: got %v, want %s allowed", response.Header, requested)
		}
	})
}
