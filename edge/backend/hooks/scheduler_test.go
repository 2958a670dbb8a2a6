package hooks

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hawser/actors/ports"
)

func TestNobodyTakesAllRequests(t *testing.T) {
	for name, test := range map[string]struct {
		send func(c *Client, i int)
		want int
	}{
		"one session": {func(c *Client, _ int) {
			c.Decide(ports.DecisionRequest{Tenant: "evil", User: "eve", Session: "s"}, func([]byte, error) {})
		}, maxPerSession},
		"one user with rpc": {func(c *Client, i int) {
			c.sendRPC(ports.Call{Tenant: "evil", Method: "a.b", User: "eve", Session: fmt.Sprint(i), Respond: func(ports.Response) {}})
		}, 31},
		"anonymous sessions": {func(c *Client, i int) {
			c.Decide(ports.DecisionRequest{Tenant: "evil", Session: fmt.Sprint(i)}, func([]byte, error) {})
		}, 125},
		"one IPv6 network in many tenants": {func(c *Client, i int) {
			c.Connect(ports.LoginRequest{Tenant: fmt.Sprint(i), Handshake: ports.Handshake{Remote: fmt.Sprintf("2001:db8::%x", i)}}, func(ports.Identity, error) {})
		}, 31},
		"one tenant": {func(c *Client, i int) {
			c.Decide(ports.DecisionRequest{Tenant: "evil", User: fmt.Sprint(i), Session: fmt.Sprint(i)}, func([]byte, error) {})
		}, 750},
		"anonymous sessions in many tenants": {func(c *Client, i int) {
			c.Decide(ports.DecisionRequest{Tenant: fmt.Sprint(i), Session: fmt.Sprint(i)}, func([]byte, error) {})
		}, 750},
	} {
		withModel(t, func(t *testing.T, start func(modelApp) *Client) {
			var inFlight atomic.Int64
			c := start(func(ctx context.Context, channel string) result {
				if channel == "doc" {
					return readSuccess("subscribe", nil)
				}
				inFlight.Add(1)
				return hang(ctx)
			})
			for i := range 1200 {
				test.send(c, i)
			}
			synctest.Wait()
			began := time.Now()
			if err := subscribe(c, "ann", "doc"); err != nil || time.Since(began) > 0 || inFlight.Load() != int64(test.want) {
				t.Errorf("%s: %d requests in flight, want %d; another user got %v after %v", name, inFlight.Load(), test.want, err, time.Since(began))
			}
		})
	}
}

func TestWaitingDoesNotCountAsTimeout(t *testing.T) {
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		c := start(func(ctx context.Context, _ string) result {
			return work(ctx, 300*time.Millisecond, readSuccess("subscribe", nil))
		})
		if got := flood(c, 1, 1, 128); got != 128 {
			t.Errorf("%d of 128 subscriptions were approved", got)
		}
	})
}

func TestCloseRejectsAllRequests(t *testing.T) {
	withModel(t, func(t *testing.T, start func(modelApp) *Client) {
		c := start(func(ctx context.Context, _ string) result { return hang(ctx) })
		approved := make(chan int)
		go func() { approved <- flood(c, 1, 1, 20) }()
		synctest.Wait()
		c.Close()
		if got := <-approved; got > 0 || subscribe(c, "ann", "doc") == nil {
			t.Errorf("%d requests were approved by Close, or a request after it", got)
		}
	})
}

// TestSchedulerInvariants checks the scheduler's invariants while submitting and releasing
// requests at random.
func TestSchedulerInvariants(t *testing.T) {
	for _, capacity := range []int{1, 2, 7, 100} {
		random := rand.New(rand.NewPCG(1, uint64(capacity)))
		s := newScheduler(capacity, time.Hour)
		var releases []func()
		submitted, ended := 0, 0
		for step := 0; step < 3000 || len(releases) > 0; step++ {
			if step < 3000 && (len(releases) == 0 || random.IntN(3) > 0) {
				tenant, user := fmt.Sprint(random.IntN(3)), []string{"", "ann", "bob"}[random.IntN(3)]
				submitted++
				s.submit(&request{tenant: tenant, requester: requester{tenant: tenant, user: user}, session: fmt.Sprint(random.IntN(3))},
					func(release func()) { releases = append(releases, release) }, func(*Failure) { ended++ })
			} else {
				i := random.IntN(len(releases))
				release := releases[i]
				releases = append(releases[:i], releases[i+1:]...)
				ended++
				release()
			}
			if len(releases) > capacity || s.waiting.Used() > nodeQueueFactor*capacity {
				t.Fatalf("capacity %d: %d in flight and %d waiting", capacity, len(releases), s.waiting.Used())
			}
			if _, i := s.next(); i >= 0 {
				t.Fatalf("capacity %d, step %d: a request waits although it could start", capacity, step)
			}
		}
		accounts, used := s.inFlight.Keys()+s.waiting.Keys()+s.queue.Keys(), s.inFlight.Used()+s.waiting.Used()
		if ended != submitted || accounts != 0 || used != 0 {
			t.Errorf("capacity %d: %d of %d requests ended; left %d accounts that use %d", capacity, ended, submitted, accounts, used)
		}
	}
}
