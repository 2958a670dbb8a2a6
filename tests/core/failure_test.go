//go:build slow

package core

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestFailureStaysLocal covers the kinds of client that the schedules in virtual time lack or rarely choose.
func TestFailureStaysLocal(t *testing.T) {
	t.Parallel()
	t.Run("crash", func(t *testing.T) {
		checkFailureStaysLocal(t, func(c *harness.Cluster, n *harness.Node) { c.Crash(n) })
	})
	t.Run("freeze", func(t *testing.T) {
		checkFailureStaysLocal(t, func(c *harness.Cluster, n *harness.Node) {
			n.Signal(syscall.SIGSTOP)
			c.T.Cleanup(func() { n.Signal(syscall.SIGCONT) })
		})
	})
}

func checkFailureStaysLocal(t *testing.T, fail func(*harness.Cluster, *harness.Node)) {
	hook := httptest.NewServer(http.HandlerFunc(subscriber.ServeRawHook))
	t.Cleanup(hook.Close)
	raw := "hooks: {url: " + hook.URL + "}\npaths: [{path: " + subscriber.RawPath + ", raw: text}]\n"
	c := startClusterWith(t, config+raw, harness.EvictionErrors...)
	victim := busiestCore(c)
	survivors := harness.Without(c.Nodes, victim)

	var (
		book    ledger.Ledger
		feeds   []*ledger.Feed
		clients []*subscriber.Client
		running sync.WaitGroup
	)
	ctx, stop := context.WithCancel(t.Context())
	defer running.Wait()
	defer stop()
	for _, from := range survivors {
		f := book.AddFeed(ledger.Feed{
			Name:           "fire." + from.ID,
			Class:          ledger.Fire,
			KeepsNodeOrder: true,
			FromClient:     true,
		})
		feeds = append(feeds, f)
		for _, at := range survivors {
			front := new(testbed.Balancer)
			front.Route(at.ID, at.Edge)
			for _, kind := range []subscriber.Kind{subscriber.Raw, subscriber.EventStream} {
				account := f.Open(kind.Describe(string(kind)))
				s := subscriber.New(subscriber.Config{
					Kind:    kind,
					Tenant:  "demo",
					Channel: f.Name,
					Account: account,
					Front:   front,
				})
				clients = append(clients, s)
				running.Go(func() { _ = s.Run(ctx) }) // an invalid client never subscribes
				testkit.Eventually(t, account.String()+" is subscribed", s.IsOnline)
			}
		}
	}
	defer book.Except(ledger.Exception{Delivery: func(ledger.Client, *ledger.Feed, string) bool { return true }})()
	for i, f := range feeds {
		publisher := harness.DialSDK(t, survivors[i].Process, client.Config{})
		running.Go(func() {
			for range ticks.Each(ctx, 50*time.Millisecond) {
				if err := publisher.Publish(ctx, f.Name, f.Payload(f.Begin())); err == nil {
					f.Confirm(survivors[i].ID)
				} else if ctx.Err() == nil {
					t.Errorf("%s refused a publication: %v", survivors[i].ID, err)
				}
			}
		})
	}
	awaitProgress := func() {
		for _, f := range feeds {
			started, _ := f.Progress()
			testkit.Eventually(t, f.Name+" has new publications", func() bool { return f.Delivered() > started })
		}
	}

	awaitProgress()
	fail(c, victim)
	testkit.Eventually(t, "a client fails over", func() bool {
		return c.Node("n4").Metric("hawser_fabric_core_failovers_total")+
			c.Node("n5").Metric("hawser_fabric_core_failovers_total") > 0
	})
	awaitProgress()
	checkpoint := book.Checkpoint(func(*ledger.Feed) bool { return true })
	testkit.Poll(func() bool { return checkpoint.Outstanding() == 0 }) // Close reports what is missing
	checkpoint.Close()
	if first, total := book.Violations(); total > 0 {
		t.Errorf("got %d violations: %v", total, first)
	}
	for _, s := range clients {
		if s.Disconnects() > 0 {
			t.Errorf("%v was disconnected", s.Account)
		}
	}
}
