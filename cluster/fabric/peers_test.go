package fabric_test

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/core"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/peers"
	"hawser/cluster/fabric/rules"
	"hawser/cluster/fabric/status"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// wantAll fails the test unless f receives a publication on each of the channels.
func wantAll(t *testing.T, f *fabric.Fabric, channels map[string]bool) {
	t.Helper()
	for len(channels) > 0 {
		delete(channels,
			natstest.Take(t, fmt.Sprint("the last ", len(channels), " publications"), fabrictest.Received(f)).Name)
	}
}

// TestSubscribedMeansSubscribed publishes through another node as soon as a subscription is confirmed.
func TestSubscribedMeansSubscribed(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) (a, b *fabric.Fabric){
		"embedded": func(t *testing.T) (a, b *fabric.Fabric) { _, a, b = fabrictest.EmbeddedPair(t); return a, b },
		"external": fabrictest.ExternalPair,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := start(t)
			channels := map[string]bool{}
			var pending sync.WaitGroup
			for i := range 2000 {
				channel := "c" + strconv.Itoa(i)
				channels[channel] = true
				pending.Add(1)
				a.Subscribe("demo", channel, func(_ *clientv1.Position, err error) {
					defer pending.Done()
					if err == nil {
						err = fabrictest.Publish(b, "demo", channel, nil)
					}
					if err != nil {
						t.Error(err)
					}
				})
				if i%100 == 0 {
					pending.Wait()
				}
			}
			pending.Wait()
			wantAll(t, a, channels)
		})
	}
}

// TestStartingNodeLosesNothing publishes through a new node, and through its NATS port, from the
// first possible moment. Its server needs some time to learn the subscriptions of the others.
func TestStartingNodeLosesNothing(t *testing.T) {
	t.Parallel()
	const count = 20_000
	c, a, _ := fabrictest.EmbeddedPair(t)
	var pending sync.WaitGroup
	for i := range count {
		pending.Add(1)
		a.Subscribe("demo", "c"+strconv.Itoa(i), func(_ *clientv1.Position, err error) {
			defer pending.Done()
			if err != nil {
				t.Error(err)
			}
		})
		if i%1000 == 0 {
			pending.Wait()
		}
	}
	pending.Wait()

	late := c.Open("n3", fabrictest.MemberOf("n1", "n2"))
	channels := map[string]bool{}
	for i := range 200 {
		channels["c"+strconv.Itoa(i)] = true
	}
	pending.Go(func() {
		var backend *nats.Conn
		if !natstest.Poll(func() bool { backend, _ = nats.Connect(late.URL()); return backend != nil }) {
			t.Error("a backend cannot connect")
			return
		}
		defer backend.Close()
		for i := range 100 {
			_ = backend.Publish("hw.fire.demo.c"+strconv.Itoa(100+i), nil) // Flush reports a failure
		}
		if err := backend.Flush(); err != nil {
			t.Error(err)
		}
	})
	for i := range 100 {
		natstest.Eventually(t, "the publication is confirmed", func() bool {
			return fabrictest.Publish(late, "demo", "c"+strconv.Itoa(i), nil) == nil
		})
	}
	pending.Wait()
	wantAll(t, a, channels)
	if a.Live().AtRisk() || a.Live().TakeLosses() != nil {
		t.Error("the start of another node was reported as a loss")
	}
}

// TestOnlyACrashIsARisk verifies that a node delivers its last publications when it closes. If its
// server just stops, the others warn their subscribers and do not wait for it.
func TestOnlyACrashIsARisk(t *testing.T) {
	t.Parallel()
	c := &fabrictest.Cluster{T: t}
	a := c.Open("n1", func(cfg *fabric.Config) {
		fabrictest.MemberOf("n2")(cfg)
		cfg.CanaryTimeout = fabric.DefaultCanaryTimeout
	})
	b, crashing := c.Open("n2", fabrictest.MemberOf("n1")), c.Open("n3", fabrictest.MemberOf("n1", "n2"))
	for _, f := range []*fabric.Fabric{a, b, crashing} {
		fabrictest.EventuallyReady(t, f)
	}
	fabrictest.Subscribe(t, a, "demo", "last")
	if err := fabrictest.Publish(b, "demo", "last", nil); err != nil {
		t.Fatal(err)
	}
	fabrictest.Close(t, b)
	wantAll(t, a, map[string]bool{"last": true})
	fabrictest.Subscribe(t, a, "demo", "after the close")
	if a.Live().AtRisk() {
		t.Error("a node that closed was reported as a risk")
	}

	natstest.StopServer(core.ServerOf(crashing.Role()).NATS())
	fabrictest.Subscribe(t, a, "demo", "after the crash")
	natstest.Eventually(t, "the crash is reported as a risk", a.Live().AtRisk)
	if a.Live().TakeLosses() != nil {
		t.Error("the crash of another node was reported as a loss")
	}
}

// TestQuietNodeAnnouncesItself verifies that the other nodes know of a node's publishing before it confirms anything,
// because they would otherwise not warn their subscribers if it failed.
func TestQuietNodeAnnouncesItself(t *testing.T) {
	t.Parallel()
	c := &fabrictest.Cluster{T: t}
	a, b := c.Open("n1", fabrictest.MemberOf("n2")), c.Open("n2", func(cfg *fabric.Config) {
		fabrictest.MemberOf("n1")(cfg)
		cfg.CanaryInterval, cfg.CanaryTimeout = 100*time.Millisecond, time.Second
	})
	fabrictest.EventuallyReady(t, a)
	seenAsQuiet := func() bool {
		return a.CheckPeers(func(table *peers.Table) bool {
			copied := *table
			hears := copied.NextHeartbeat(time.Now()).Hears
			return len(hears) == 1 && hears[0].IsQuiet
		})
	}
	natstest.Eventually(t, "the node is known to be quiet", seenAsQuiet)
	natstest.Eventually(t, "a publication is confirmed", func() bool {
		return fabrictest.Publish(b, "demo", "c", nil) == nil
	})
	if seenAsQuiet() {
		t.Error("the node has confirmed a publication while its peer took it for quiet")
	}
}

// TestHeartbeatDuringClose verifies that the peers report no loss if a peer heartbeat becomes due after a
// closing node's publish queue has stopped.
func TestHeartbeatDuringClose(t *testing.T) {
	t.Parallel()
	a, b := fabrictest.ExternalPair(t)
	b.SendHeartbeatDuringClose(t.Context())
	fabrictest.Close(t, b)
	natstest.Eventually(t, "the final heartbeat has arrived", func() bool {
		return a.CheckPeers(func(table *peers.Table) bool { return table.Size() == 1 })
	})
	if a.Live().AtRisk() {
		t.Error("a node that closed was reported as a risk")
	}
	if a.Live().TakeLosses() != nil {
		t.Error("a node that closed was reported as a loss")
	}
}

// TestMinorityRefusesPublications stops two of three servers without warning.
func TestMinorityRefusesPublications(t *testing.T) {
	t.Parallel()
	c := &fabrictest.Cluster{T: t}
	first := c.Open("n1", func(cfg *fabric.Config) {
		fabrictest.MemberOf("n2", "n3")(cfg)
		cfg.CanaryTimeout = fabric.DefaultCanaryTimeout
	})
	nodes := []*fabric.Fabric{first, c.Open("n2", fabrictest.MemberOf("n1", "n3")),
		c.Open("n3", fabrictest.MemberOf("n1", "n2"))}
	for _, f := range nodes {
		fabrictest.EventuallyReady(t, f)
	}
	backend, err := nats.Connect(nodes[0].URL(), nats.NoReconnect())
	if err != nil {
		t.Fatal(err)
	}
	defer backend.Close()
	natstest.StopServer(core.ServerOf(nodes[1].Role()).NATS())
	natstest.StopServer(core.ServerOf(nodes[2].Role()).NATS())
	natstest.Eventually(t, "publications are refused", func() bool {
		return fabrictest.Publish(nodes[0], "demo", "c", nil) == error(status.ErrOutOfTouch)
	})
	natstest.Eventually(t, "the backend is disconnected", backend.IsClosed)
	if again, err := nats.Connect(nodes[0].URL(), nats.Timeout(200*time.Millisecond)); err == nil {
		again.Close()
		t.Error("a backend was able to log in")
	}
}

// TestRoutesAreKnownBeforeSubscriptions starts a node that shares a channel with other regions, beside
// a node that does not.
func TestRoutesAreKnownBeforeSubscriptions(t *testing.T) {
	t.Parallel()
	c := &fabrictest.Cluster{T: t}
	first := c.Open("n1", fabrictest.MemberOf("n2"))
	second := c.Open("n2", func(cfg *fabric.Config) {
		fabrictest.MemberOf("n1")(cfg)
		cfg.Classes = history.Classes{{Rule: channelrule.Rule{Pattern: "shared"}, Broadcast: true}}
	})
	fabrictest.EventuallyReady(t, first)
	fabrictest.Subscribe(t, second, "demo", "shared")
	if a, b := first.Rules().Check("shared"), second.Rules().Check("shared"); a != rules.ErrDiffer ||
		b != rules.ErrDiffer {
		t.Errorf("got %v and %v, want each node to know the other's routes", a, b)
	}
	fabrictest.Close(t, second)
	natstest.Eventually(t, "the routes of the closed node are forgotten", func() bool {
		return first.Rules().Check("shared") == nil
	})
}

// TestHeldBackNewsDoNotCauseABusyLoop verifies that heartbeatLoop waits while the rate limit keeps it from
// sending its news.
func TestHeldBackNewsDoNotCauseABusyLoop(t *testing.T) {
	t.Parallel()
	var rounds atomic.Int64
	f := (&fabrictest.Cluster{T: t}).Open("n1", func(cfg *fabric.Config) {
		fabrictest.MemberOf()(cfg)
		cfg.Members = func() map[string]bool { rounds.Add(1); return map[string]bool{} }
	})
	fabrictest.EventuallyReady(t, f)
	for range 100 {
		f.SpendNews()
	}
	began, before := time.Now(), rounds.Load()
	for range 2 {
		f.UpdatePeers(func(table *peers.Table) {
			table.Observe(peers.Surroundings{Connected: true, TurnsAway: true}, time.Now())
		})
		natstest.Eventually(t, "a regular heartbeat carries the news", func() bool {
			return f.CheckPeers(func(table *peers.Table) bool { return !table.HasNews() })
		})
	}
	if got, most := rounds.Load()-before, 20+5*int64(time.Since(began)/fabric.MaxNewsPause); got > most {
		t.Errorf("the loop ran %d times, want at most %d", got, most)
	}
}
