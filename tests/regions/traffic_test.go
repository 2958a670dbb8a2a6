//go:build slow

package regions

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// writer publishes numbered messages to one channel through one region. It does not retry, so a
// number that was not acknowledged may or may not have been stored.
type writer struct {
	region, channel string

	begun atomic.Int64 // the number of the latest attempt

	mu    sync.Mutex
	acked []int64
}

// startWriter publishes until the test ends.
func startWriter(t *testing.T, r *region, channel string) *writer {
	w := &writer{region: r.Name, channel: channel}
	urls := clientURLs(r)
	c := harness.DialSDK(t, nil, client.Config{URL: urls[0], MoreURLs: urls[1:]})
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ticks.Sleep(t.Context(), 100*time.Millisecond) {
			n := w.begun.Add(1)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			if c.Publish(ctx, channel, fmt.Appendf(nil, "%q", w.id(n))) == nil {
				w.mu.Lock()
				w.acked = append(w.acked, n)
				w.mu.Unlock()
			}
			cancel()
		}
	})
	return w
}

func (w *writer) id(n int64) string { return w.region + "-" + strconv.FormatInt(n, 10) }

// acknowledgedAfter returns the IDs of the stored publications with a number above n, oldest first.
func (w *writer) acknowledgedAfter(n int64) (ids []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first, _ := slices.BinarySearch(w.acked, n+1)
	for _, n := range w.acked[first:] {
		ids = append(ids, w.id(n))
	}
	return ids
}

func clientURLs(r *region) (urls []string) {
	for _, n := range r.Nodes {
		urls = append(urls, "ws://"+n.Edge+"/ws/demo")
	}
	return urls
}

// reader subscribes to one channel and records its publications, gaps and notices.
type reader struct {
	name, region string
	sdk          *client.Client

	mu       sync.Mutex
	receipts []receipt
	degraded bool // whether the last notice says that a region is unreachable
	notices  int  // the number of notices that a region is unreachable
}

// startReader connects a client that prefers the given region. If fallback is nil, the client
// never fails over.
func startReader(t *testing.T, own, fallback *region, node int, channel string) *reader {
	r := &reader{name: fmt.Sprintf("reader %d of %s in %s", node, channel, own.Name), region: own.Name}
	record := func(change func()) {
		r.mu.Lock()
		defer r.mu.Unlock()
		change()
	}
	urls := clientURLs(own)
	cfg := client.Config{
		URL:           urls[node],
		MoreURLs:      slices.Delete(slices.Clone(urls), node, node+1),
		FailbackAfter: time.Second,
		OnGap: func(_ context.Context, g client.Gap) error {
			record(func() { r.receipts = append(r.receipts, receipt{seq: g.From.Seq}) })
			return nil
		},
		OnDegraded: func(_ context.Context, d client.Degraded) {
			record(func() {
				r.degraded = d.On && d.Reason == "region"
				if r.degraded {
					r.notices++
				}
			})
		},
	}
	if fallback != nil {
		cfg.FailoverURLs = [][]string{clientURLs(fallback)}
	}
	r.sdk = harness.DialSDK(t, nil, cfg)
	// A node connects to the home shortly after its link is up, and refuses subscriptions until then.
	testkit.Within(t, recoveryTime, r.name+" subscribes", func() bool {
		_, err := r.sdk.Subscribe(testkit.Context(t), channel, func(_ context.Context, p client.Publication) {
			record(func() { r.receipts = append(r.receipts, receipt{strings.Trim(string(p.Data), `"`), p.Seq}) })
		})
		return err == nil
	})
	return r
}

func (r *reader) received() []receipt {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.receipts)
}

func (r *reader) status() (degraded bool, notices int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.degraded, r.notices
}

func (r *reader) hasGap() bool { return slices.ContainsFunc(r.received(), receipt.isGap) }
