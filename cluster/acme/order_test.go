//go:build slow

package acme

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/acme/acmetest"
	"hawser/cluster/regions"
	"hawser/cluster/regions/regionstest"
	"hawser/tests/testkit"
)

func (w *world) intercept(f func(http.ResponseWriter, *http.Request) bool) { w.ca.Intercept.Store(&f) }

// refuse makes the CA refuse the orders that contain a name for a day.
func (w *world) refuse(name string, status int) {
	w.intercept(func(response http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		var signed struct{ Payload string }
		_ = json.Unmarshal(body, &signed)
		payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
		if !acmetest.IsOrder(r) || !bytes.Contains(payload, []byte(name)) {
			return false
		}
		response.Header().Set("Retry-After", "86400")
		http.Error(response, "refused", status)
		return true
	})
}

func TestRateLimitAppliesToItsNames(t *testing.T) {
	w := newWorld(t, false, "a")
	w.refuse("ws.example.test", http.StatusTooManyRequests)
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.wantProblem("a", "refused")
	w.setNames("a", "other.example.test")
	w.advance(expeditedBackoff, "a")
	w.wantNames("a", "other.example.test")
	w.wantProblem("a", "")

	// The limit outlasts the other order and a restart.
	w.start("a", "shared secret")
	w.advance(0, "a")
	w.advance(23*time.Hour, "a")
	w.wantOrders(2)
	w.ca.Intercept.Store(nil)
	w.advance(time.Hour, "a")
	w.wantNames("a", "ws.example.test")
}

func TestOutageAppliesToAllNames(t *testing.T) {
	w := newWorld(t, false, "a")
	w.refuse("ws.example.test", http.StatusServiceUnavailable)
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.setNames("a", "other.example.test")
	w.advance(23*time.Hour, "a")
	w.wantOrders(1)
	w.advance(time.Hour, "a")
	w.wantNames("a", "other.example.test")
}

func TestRateLimitOnNewNameDoesNotDelayRenewal(t *testing.T) {
	w := newWorld(t, false, "a")
	first := w.issue()
	w.refuse("new.example.test", http.StatusTooManyRequests)
	w.setNames("a", "new.example.test", "ws.example.test")
	w.advance(time.Hour, "a")
	w.advance(day, "a")
	w.wantOrders(3)
	w.keeper("a").update(func(s *state) { s.Certificate.RenewAt = s.Certificate.ObtainedAt })
	w.advance(time.Hour, "a")
	if w.served("a").Equal(first) {
		t.Error("the certificate was not renewed")
	}
}

// expiring lets a test end the current attempt as if it had timed out.
type expiring struct {
	expire atomic.Pointer[context.CancelFunc]
}

func (e *expiring) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	e.expire.Store(&cancel)
	return ctx, cancel
}

// TestSlowOrderIsContinued lets several attempts time out while the CA validates or issues. Another
// node then finishes the same order.
func TestSlowOrderIsContinued(t *testing.T) {
	for _, phase := range []string{"validation", "issuance"} {
		t.Run(phase, func(t *testing.T) {
			w := newWorld(t, false, "a", "b")
			var deadline expiring
			var finalized atomic.Bool
			w.keeper("a").limitAttempt = deadline.limit
			w.intercept(func(response http.ResponseWriter, r *http.Request) bool {
				switch path := r.URL.Path; {
				case strings.Contains(path, "/finalize-order/"):
					finalized.Store(true)
					w.ca.Handler.ServeHTTP(httptest.NewRecorder(), r)
				case phase == "validation" && strings.Contains(path, "/chalZ/"),
					finalized.Load() && strings.Contains(path, "/my-order/"):
					(*deadline.expire.Load())()
				default:
					return false
				}
				response.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(response, `{"status": "processing"}`)
				return true
			})
			w.advance(0, "a")
			w.advance(balancerWait, "a")
			w.advance(orderTimeout, "a")
			w.wantProblem("b", "")
			w.advance(slowOrderAge, "a")
			w.wantProblem("b", "the CA has not finished the order")
			w.wantLogged("continuing an unfinished ACME order", 2)
			if phase == "validation" && len(w.keeper("b").pendingChallenges()) != 1 {
				t.Error("the nodes do not respond to the challenge between two attempts")
			}

			w.ca.Intercept.Store(nil)
			w.start("b", "shared secret")
			w.locked(func() { w.leader = "b" })
			w.advance(0, "b")
			w.advance(orderTimeout, "b")
			w.wantNames("a", "ws.example.test")
			w.wantProblem("a", "")
			w.wantOrders(1)
			w.wantLogged("an ACME order failed", 0)
		})
	}
}

func TestFailedDownload(t *testing.T) {
	for name, test := range map[string]struct {
		status int
		wait   time.Duration
		orders int64
	}{
		"an outage keeps the order": {http.StatusBadGateway, orderBackoff.First, 1},
		"a lost order is replaced":  {http.StatusNotFound, orderBackoff.First, 2},
		"an old order is abandoned": {http.StatusBadGateway, maxOrderAge, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, false, "a")
			w.intercept(func(response http.ResponseWriter, r *http.Request) bool {
				download := strings.Contains(r.URL.Path, "/certZ/")
				if download {
					response.WriteHeader(test.status)
				}
				return download
			})
			w.advance(0, "a")
			w.advance(balancerWait, "a")
			w.wantProblem("a", "downloading the certificate")
			w.ca.Intercept.Store(nil)
			w.advance(test.wait, "a")
			w.wantNames("a", "ws.example.test")
			w.wantOrders(test.orders)
		})
	}
}

// TestRegionsShareName sends the CA's connections to another region than the one that orders.
func TestRegionsShareName(t *testing.T) {
	for name, test := range map[string]struct{ secret, name, problem string }{
		"same secret":  {"shared secret", "ws.example.test", ""},
		"other secret": {"another secret", "ws.example.test", "region us also uses the name ws.example.test"},
		"other name":   {"shared secret", "us.example.test", "could not validate ws.example.test"},
	} {
		t.Run(name, func(t *testing.T) {
			w, network := newWorld(t, false, "a", "us"), new(regionstest.Network)
			us := w.start("us", test.secret)
			w.setNames("us", test.name)
			us.deps.Links, us.deps.Leader = network.Add("us", "us"), func() (string, bool) { return "", false }
			w.keeper("a").deps.Links = network.Add("eu", "a")
			w.keeper("a").deps.Nodes = func() []string { return []string{"a"} }
			var running sync.WaitGroup
			running.Go(func() { us.Run(t.Context()) })
			t.Cleanup(running.Wait)
			testkit.Eventually(t, "the other region listens", func() bool {
				_, err := w.keeper("a").deps.Links.Ask(t.Context(), regions.Address{Region: "us"},
					challengesSubject, nil)
				return err == nil
			})
			w.advance(0, "a")
			w.advance(balancerWait, "a")
			w.wantProblem("a", test.problem)
			if test.problem == "" {
				w.wantNames("a", "ws.example.test")
			}
			w.wantNames("us")
			_, err := us.GetCertificate(&tls.ClientHelloInfo{
				ServerName:      "ws.example.test",
				SupportedProtos: []string{Protocol},
			})
			if err == nil {
				t.Error("the other region responds to a challenge after the order has ended")
			}
		})
	}
}
