package pushercount

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"hawser/edge/protocols/pusher"
)

// world is a cluster of nodes that share a clock.
type world struct {
	t        *testing.T
	now      time.Time
	nodes    []*node
	err      error // the result of each request
	requests int
}

type node struct {
	*Counter
	world       *world
	subscribers map[string]int
	sent        []string // payloads
}

func newWorld(t *testing.T, size int) *world {
	w, apps := &world{t: t}, new(pusher.Apps)
	apps.Set([]pusher.App{{ID: "a", Tenant: "on", SubscriptionCount: true}, {ID: "b", Tenant: "off"}})
	for range size {
		n := &node{world: w, subscribers: map[string]int{}}
		n.Counter = New(apps, n)
		w.nodes = append(w.nodes, n)
	}
	w.run(1)
	return w
}

func (w *world) run(rounds int) {
	for range rounds {
		w.now = w.now.Add(roundInterval)
		for _, n := range w.nodes {
			n.runRound(w.t.Context(), w.now)
		}
	}
}

func (n *node) set(channel string, subscribers int) {
	n.subscribers[channel] = subscribers
	n.Changed("on", channel)
}

// want checks the counts of the channel "room" that were sent since the last call.
func (n *node) want(counts ...int) {
	n.world.t.Helper()
	var want []string
	for _, count := range counts {
		want = append(want, string(encodeCount("room", count)))
	}
	if !slices.Equal(n.sent, want) {
		n.world.t.Errorf("got %q, want %q", n.sent, want)
	}
	n.sent = nil
}

func (n *node) Nodes() string { return strconv.Itoa(len(n.world.nodes)) }

func (n *node) EachLocalChannel(f func(tenant, channel string)) {
	for channel := range n.subscribers {
		f("on", channel)
	}
}

func (n *node) Send(_, _ string, payload []byte) { n.sent = append(n.sent, string(payload)) }

func (n *node) Count(_ context.Context, tenant string, channels []string, changed int) (map[string]int, error) {
	if n.world.requests++; n.world.err != nil {
		return nil, n.world.err
	}
	counts := map[string]int{}
	for _, other := range n.world.nodes {
		for i, channel := range channels {
			if counts[channel] += other.subscribers[channel]; i < changed && other != n && other.subscribers[channel] > 0 {
				other.Recount(tenant, channel)
			}
		}
	}
	return counts, nil
}

func TestCounter(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.nodes[0], w.nodes[1]
	a.set("room", 1)
	a.set("room", 2)
	a.set("presence-room", 1)
	a.Changed("off", "room")
	w.run(5)
	a.want(2)
	b.want()

	w.err = errors.New("no response")
	b.set("room", 3)
	w.run(5)
	w.err = nil
	w.run(5)
	a.want(5)
	b.want(5)

	w.requests = 0
	if w.run(20); w.requests != 0 {
		t.Errorf("an idle cluster made %d requests", w.requests)
	}
	w.nodes = w.nodes[:1] // b fails with its subscribers
	w.run(5)
	a.want(2)
}

func TestLargeChannel(t *testing.T) {
	w := newWorld(t, 1)
	n := w.nodes[0]
	n.set("room", smallChannel+1)
	w.run(2)
	n.want(smallChannel + 1)
	for i := range 8 {
		n.set("room", 200+i)
		w.run(1)
	}
	n.want()
	w.run(4)
	n.want(207)
}

func TestLimits(t *testing.T) {
	w := newWorld(t, 1)
	n := w.nodes[0]
	for i := range maxMarked + 3 {
		n.set(strconv.Itoa(i), 1)
	}
	if w.run(3); len(n.sent) != 2*maxPerRound || n.Skipped() != 3 {
		t.Errorf("sent %d counts and skipped %d, want %d and 3", len(n.sent), n.Skipped(), 2*maxPerRound)
	}
}
