package api

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
	"hawser/tests/testkit"
)

// silentBroker never completes a publication.
type silentBroker struct{ *cluster }

func (silentBroker) Publish(_, _ string, _ *clientv1.Publication, _ func(*clientv1.Position, error)) {
}

// The first request waits for the broker, and the others wait for room in the pending budget.
func TestSimplePublishTimesOut(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		bearer, key, err := NewKey("app", "demo", Scopes)
		if err != nil {
			t.Fatal(err)
		}
		access := Access{Keys: []Key{key}, Rules: []channelrule.Rule{{Pattern: ">"}}}
		s := New(Config{MaxPublications: 1}, depsOf(silentBroker{new(cluster)}), access)
		var calls sync.WaitGroup
		for _, delay := range []time.Duration{0, timeoutGrain / 2, time.Second} {
			calls.Go(func() {
				<-time.After(delay)
				ctx := s.conns.accept(context.Background(), new(net.TCPConn))
				r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/publish",
					strings.NewReader(`{"channel":"news","data":1}`))
				r.Header.Set("Authorization", "Bearer "+bearer)
				w, began := httptest.NewRecorder(), time.Now()
				s.ServeHTTP(w, r)
				took := time.Since(began)
				if w.Code != http.StatusGatewayTimeout || took > callTimeout || took < callTimeout-timeoutGrain {
					t.Errorf("request after %v: got %d %s after %v, want 504 after %v",
						delay, w.Code, w.Body, took, callTimeout)
				}
			})
		}
		calls.Wait()
	})
}
