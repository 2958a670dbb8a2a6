//go:build slow

package acme

import (
	"crypto/x509"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

func (w *world) wantLogged(text string, want int) {
	w.t.Helper()
	if got := strings.Count(w.log.String(), text); got != want {
		w.t.Errorf("the log contains %q %d times, want %d:\n%s", text, got, want, &w.log)
	}
}

// TestFailingNamesDoNotBlockFirstCertificate uses one name that the CA refuses and one name
// that fails its validation.
func TestFailingNamesDoNotBlockFirstCertificate(t *testing.T) {
	w := newWorld(t, false, "a", "b")
	w.dead.Store("b.example.test", true)
	w.setNames("b", "b.example.test", "typo.invalid", "ws.example.test")
	w.advance(0, "a")
	w.advance(balancerWait, "a")
	w.advance(expeditedBackoff, "a")
	w.advance(expeditedBackoff, "a")
	w.wantNames("b", "ws.example.test")
	w.wantProblem("b", "the CA could not validate b.example.test: ")
	w.advance(orderBackoff.First, "a")
	w.wantOrders(3)
	w.wantLogged(`level=WARN msg="an ACME order failed"`, 2)
	w.wantLogged(`"serving a new ACME certificate" node=a`, 1)
	w.wantLogged(`"received the ACME certificate from another node" node=b`, 1)

	w.dead.Clear()
	w.setNames("b", "b.example.test", "ws.example.test")
	w.advance(0, "b", "a")
	w.wantNames("b", "b.example.test", "ws.example.test")
	w.wantProblem("b", "")
}

func TestReloadRetriesWithinRateLimit(t *testing.T) {
	w := newWorld(t, false, "a", "b")
	reload := func(id string, wait time.Duration) {
		w.keeper(id).SetConfig(w.config)
		w.advance(wait, "b", "a")
	}

	// An order that does not reach the validation does not count toward the limit.
	untrusted := w.config
	untrusted.Roots = x509.NewCertPool()
	w.advance(0, "a")
	w.keeper("a").SetConfig(untrusted)
	w.advance(balancerWait, "a")
	w.wantProblem("a", "certificate signed by unknown authority")
	if refilled := w.keeper("a").state.Load().Orders.RefilledAt; refilled.After(w.keeper("a").now()) {
		t.Errorf("the token bucket is not full before %v", refilled)
	}

	w.dead.Store("ws.example.test", true)
	reload("a", expeditedBackoff)
	w.wantOrders(1)
	w.advance(expeditedBackoff, "b", "a") // one reload causes only one retry
	w.wantOrders(1)
	for range failureBurst + 2 {
		reload("b", expeditedBackoff)
	}
	w.wantOrders(failureBurst)
	w.wantLogged("an ACME order failed", 1+failureBurst)
	w.dead.Clear()
	w.advance(failureInterval, "a")
	w.wantNames("b", "ws.example.test")

	w.keeper("b").logProblems()
	w.wantLogged("level=ERROR", 0)
	w.advance(91 * day)
	w.keeper("b").logProblems()
	w.wantLogged(`level=ERROR msg="the ACME certificate has expired`, 1)
}

func TestHTTPConnectionLimitIsCounted(t *testing.T) {
	k := newWorld(t, false, "a").keeper("a")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() { k.ServeChallenges(t.Context(), l) })
	t.Cleanup(serving.Wait)
	testkit.Eventually(t, "the limit is counted", func() bool {
		for range maxHTTPConns / 4 {
			c, err := net.Dial("tcp", l.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
		}
		return k.Status().HTTPLimitReached > 0
	})
}
