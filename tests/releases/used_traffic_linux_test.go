//go:build slow

package releases

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// feedChannels has one channel for each way to publish. The channel fire.live has no history.
var feedChannels = []string{"feed.api", "feed.nats", "feed.outbox", "feed.sdk", "fire.live"}

// feedPayload finds the feed and the number of a publication in a message of any protocol.
var feedPayload = regexp.MustCompile(`\((api|nats|outbox|sdk|live) (\d+)\)`)

// traffic publishes numbers on the feeds, and records what the clients receive.
type traffic struct {
	*shop
	stop    func()   // ends the feeds, and waits for their last publications
	closers []func() // of the clients

	mu        sync.Mutex                             // guards the fields below
	last      map[string]uint64                      // by feed: the last number that was confirmed
	uncertain map[string][]uint64                    // by feed: numbers that were neither confirmed nor repeated
	received  map[string]map[string]*ledger.Sequence // by client and feed
	faults    []string
}

// startTraffic connects clients of every protocol to every node, and starts the feeds.
func startTraffic(s *shop) *traffic {
	t, c := s.t, s.cluster
	tr := &traffic{
		shop:      s,
		last:      map[string]uint64{},
		uncertain: map[string][]uint64{},
		received:  map[string]map[string]*ledger.Sequence{},
	}
	t.Cleanup(tr.close)
	token := s.token(s.secret, "demo", "reader")
	var urls []string
	for i, n := range c.nodes {
		tr.connectClients(n, s.node(i+1), token)
		urls = append(urls, c.natsURL(n))
	}
	nc, err := nats.Connect(strings.Join(urls, ","), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond))
	must(t, err)
	js, err := nc.JetStream()
	must(t, err)
	db, sdk := s.db.Connect(t), tr.connectSDK(c.nodes[0], "publisher", token, client.Proto)
	publish := func(via *formedNode, channel string, n uint64, text string) bool {
		status, _ := s.post(via, s.key.key, "publish",
			fmt.Sprintf(`{"tenant":"demo","channel":%q,"data":%q,"idempotency_key":"%d"}`, channel, text, n))
		return status == http.StatusOK
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	tr.stop = func() { cancel(); running.Wait(); nc.Close() }
	t.Cleanup(tr.stop)
	start := func(feed string, canRepeat bool, send func(n uint64, text string) bool) {
		running.Go(func() { tr.runFeed(ctx, feed, canRepeat, send) })
	}
	start("api", true, func(n uint64, text string) bool { return publish(s.node(int(n)), "feed.api", n, text) })
	// Without history, publications keep their order only if they are sent through one node.
	start("live", false, func(n uint64, text string) bool { return publish(c.nodes[3], "fire.live", n, text) })
	start("sdk", false, func(_ uint64, text string) bool {
		return sdk.Publish(t.Context(), "feed.sdk", fmt.Appendf(nil, "%q", text)) == nil
	})
	start("nats", true, func(_ uint64, text string) bool {
		_, err := js.Publish("hw.pub.demo.feed.nats", fmt.Appendf(nil, "%q", text),
			nats.MsgId(text), nats.AckWait(harness.AckWait))
		return err == nil
	})
	start("outbox", false, func(_ uint64, text string) bool {
		_, err := db.Exec(t.Context(), enqueue, text)
		return err == nil
	})
	return tr
}

// runFeed sends consecutive numbers until ctx ends. It repeats a number that has failed only if that is safe.
func (tr *traffic) runFeed(ctx context.Context, feed string, canRepeat bool, send func(uint64, string) bool) {
	for n := uint64(1); ticks.Sleep(ctx, talkEvery); {
		isConfirmed := send(n, fmt.Sprintf("(%s %d)", feed, n))
		tr.mu.Lock()
		if isConfirmed {
			tr.last[feed] = n
		} else if !canRepeat {
			tr.uncertain[feed] = append(tr.uncertain[feed], n)
		}
		tr.mu.Unlock()
		if isConfirmed || !canRepeat {
			n++
		}
	}
}

// addClient returns the functions through which a client reports its messages and its faults.
func (tr *traffic) addClient(name string) (receive func(message string), fail func(error)) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	feeds := map[string]*ledger.Sequence{}
	for _, channel := range feedChannels {
		_, feed, _ := strings.Cut(channel, ".")
		feeds[feed] = new(ledger.Sequence)
	}
	tr.received[name] = feeds
	receive = func(message string) {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		for _, match := range feedPayload.FindAllStringSubmatch(message, -1) {
			n, _ := strconv.ParseUint(match[2], 10, 64) // the pattern matches only digits
			feeds[match[1]].Record(n)
		}
	}
	return receive, func(err error) {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		tr.faults = append(tr.faults, fmt.Sprintf("%s %s: %v", time.Now().Format("15:04:05.000"), name, err))
	}
}

// confirmed returns the last confirmed number of each feed.
func (tr *traffic) confirmed() map[string]uint64 {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return maps.Clone(tr.last)
}

// awaitProgress waits until each feed has confirmed a new number.
func (tr *traffic) awaitProgress() {
	tr.t.Helper()
	before := tr.confirmed()
	for _, channel := range feedChannels {
		_, feed, _ := strings.Cut(channel, ".")
		testkit.Eventually(tr.t, channel+" continues", func() bool { return tr.confirmed()[feed] > before[feed] })
	}
}

// check verifies that the feeds continue, that each client still has its first connection, and that it
// has received every confirmed number once and in order.
func (tr *traffic) check() {
	tr.t.Helper()
	tr.awaitProgress()
	want := tr.confirmed()
	var problems []string
	testkit.Poll(func() bool { problems = tr.problems(want); return len(problems) == 0 })
	if len(problems) > 0 {
		tr.t.Fatalf("%d problems, including:\n%s", len(problems), strings.Join(problems[:min(20, len(problems))], "\n"))
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.cluster.logf("%d clients have received %v; not confirmed: %v", len(tr.received), want, tr.uncertain)
}

func (tr *traffic) problems(want map[string]uint64) []string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	all := slices.Clone(tr.faults)
	for name, feeds := range tr.received {
		for feed, got := range feeds {
			for _, n := range tr.uncertain[feed] {
				got.Excuse(n)
			}
			if missing := got.Missing(want[feed]); missing > 0 || got.Twice > 0 || got.Late > 0 {
				all = append(all, fmt.Sprintf("%s, feed %s: %d of %d lost, %d duplicated, %d out of order",
					name, feed, missing, want[feed], got.Twice, got.Late))
			}
		}
	}
	return all
}

// close disconnects the clients.
func (tr *traffic) close() {
	for _, closeClient := range tr.closers {
		closeClient()
	}
	tr.closers = nil
}
