package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/auth"
	"hawser/edge/client/app"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const (
	publishInterval = 100 * time.Millisecond
	// missedPublications is the least number of publications during a client's absence or a node's pause.
	missedPublications = 3
)

// kinds lists the clients that each node starts with.
var kinds = append(slices.Clone(subscriber.Kinds), subscriber.Raw)

// traffic is a backend that publishes numbered messages, and the clients that subscribe to them.
type traffic struct {
	// Immutable after startTraffic.
	feed    *ledger.Feed
	clients []*subscriber.Client
	groups  map[*testbed.Node]*group // by the node on which the clients start

	ledger ledger.Ledger
	// The backend does not call this node, because it would wait for its pause to end.
	avoided atomic.Pointer[testbed.Node]
}

// group is one client of each kind. They all connect to the same node.
type group struct {
	front   testbed.Balancer
	clients []*subscriber.Client
}

// startTraffic subscribes the clients and then starts to publish. Both stop when the test ends.
func startTraffic(t *testing.T, nodes []*testbed.Node) *traffic {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	tr := &traffic{groups: map[*testbed.Node]*group{}}
	tr.feed = tr.ledger.AddFeed(ledger.Feed{Name: channel, Class: ledger.History, Retained: retained})
	for _, n := range nodes {
		g := new(group)
		g.route(n)
		for _, kind := range kinds {
			c := tr.newClient(t, kind, fmt.Sprintf("%s-of-%s", kind, n.ID), &g.front)
			g.clients = append(g.clients, c)
			running.Go(func() {
				if err := c.Run(t.Context()); err != nil {
					t.Errorf("%s: %v", c.Account, err)
				}
			})
		}
		tr.groups[n], tr.clients = g, append(tr.clients, g.clients...)
	}
	tr.awaitEach(t, tr.clients, "has subscribed", (*subscriber.Client).IsOnline)
	running.Go(func() { tr.publishLoop(t, nodes) })
	return tr
}

func (tr *traffic) newClient(
	t *testing.T,
	kind subscriber.Kind,
	name string,
	front *testbed.Balancer,
) *subscriber.Client {
	token, err := auth.Mint(auth.MintOptions{
		Tenant: tenant,
		User:   name,
		Secret: harness.Secret,
		TTL:    24 * time.Hour,
		Now:    time.Now(),
	})
	must(t, err)
	return subscriber.New(subscriber.Config{
		Kind:    kind,
		Tenant:  tenant,
		Channel: channel,
		Account: tr.feed.Open(kind.Describe(name)),
		Front:   front,
		Token:   func() string { return token },
	})
}

// route sends the group's new connections to a node.
func (g *group) route(n *testbed.Node) { g.front.Route("only", n.Edge) }

// publishLoop publishes through one node after another until the test ends. Like any backend, it repeats
// a publication with the same idempotency key until a node confirms it.
func (tr *traffic) publishLoop(t *testing.T, nodes []*testbed.Node) {
	for turn := 0; ticks.Sleep(t.Context(), publishInterval); turn++ {
		n := nodes[turn%len(nodes)]
		if n == tr.avoided.Load() {
			continue
		}
		number := tr.feed.Begin()
		if err := tr.publish(t.Context(), n, number); err == nil {
			tr.feed.Confirm(n.ID)
		} else if t.Context().Err() == nil && !errors.Is(err, app.ErrNotSent) {
			t.Logf("%s has not confirmed publication %d: %v", n.ID, number, err)
		}
	}
}

func (tr *traffic) publish(ctx context.Context, n *testbed.Node, number uint64) error {
	api, err := app.New(app.Config{URLs: []string{"http://" + n.API}, Key: apiKey, Transport: harness.Web.Transport})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	m := ledger.MetadataOf(number)
	return api.Call(ctx, "publish", &appv1.PublishRequest{
		Tenant:         tenant,
		Channel:        channel,
		Event:          m.Event,
		Tags:           m.Tags,
		Data:           tr.feed.PayloadWith(number, m),
		IdempotencyKey: strconv.FormatUint(number, 10),
	}, nil)
}

// await waits until check returns nil. It ends the test as soon as the ledger has a violation.
func (tr *traffic) await(t *testing.T, what string, check func() error) {
	t.Helper()
	await(t, what, func() error {
		t.Helper()
		err := check()
		if first, total := tr.ledger.Violations(); total > 0 {
			t.Fatalf("%d violations, beginning with: %q", total, first)
		}
		return err
	})
}

// awaitEach waits until a condition holds for all of the given clients.
func (tr *traffic) awaitEach(
	t *testing.T,
	clients []*subscriber.Client,
	what string,
	holds func(*subscriber.Client) bool,
) {
	t.Helper()
	tr.await(t, "each client "+what, func() (err error) {
		for _, c := range clients {
			if !holds(c) {
				err = errors.Join(err,
					fmt.Errorf("not %s (online: %v, %+v)", c.Account, c.IsOnline(), c.Account.Deliveries()))
			}
		}
		return err
	})
}

// awaitPublications waits until the given number of publications have begun and have been confirmed.
func (tr *traffic) awaitPublications(t *testing.T, count int) {
	t.Helper()
	started, _ := tr.feed.Progress()
	tr.await(t, "the cluster confirms publications", func() error {
		if _, confirmed := tr.feed.Progress(); confirmed < started+uint64(count) {
			return fmt.Errorf("the last confirmed publication is number %d", confirmed)
		}
		return nil
	})
}

// awaitDelivery waits until every client has caught up, and has then received a new publication.
func (tr *traffic) awaitDelivery(t *testing.T) {
	t.Helper()
	tr.awaitPublications(t, len(tr.groups))
	checkpoint := tr.ledger.Checkpoint(func(*ledger.Feed) bool { return true })
	testkit.PollFor(hangTimeout, func() bool { return checkpoint.Outstanding() == 0 })
	checkpoint.Close() // records a violation for each client that is still behind

	before := tr.tally()
	tr.awaitEach(t, tr.clients, "receives a new publication", func(c *subscriber.Client) bool {
		return c.Account.Deliveries().Received > before[c].Received
	})
}

// counts holds the totals of one client.
type counts struct {
	ledger.Deliveries
	disconnects int
}

func (tr *traffic) tally() map[*subscriber.Client]counts {
	all := map[*subscriber.Client]counts{}
	for _, c := range tr.clients {
		all[c] = counts{c.Account.Deliveries(), c.Disconnects()}
	}
	return all
}

// reconnect keeps a group offline until it has missed publications, and then connects it to a node.
func (tr *traffic) reconnect(t *testing.T, g *group, to *testbed.Node) {
	t.Helper()
	for _, c := range g.clients {
		c.SetAway(true)
	}
	tr.awaitEach(t, g.clients, "is offline", isOffline)
	tr.awaitPublications(t, missedPublications)
	g.route(to)
	for _, c := range g.clients {
		c.SetAway(false)
	}
}

func isOffline(c *subscriber.Client) bool { return !c.IsOnline() }
