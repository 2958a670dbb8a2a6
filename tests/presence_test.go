//go:build slow

package tests

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// attending holds the flags that enable presence on every channel.
var attending = []string{
	`--channels=[{pattern: "fire.>", subscribe: allow, presence: true}, {pattern: ">", subscribe: allow, presence: true, class: history}]`,
	"--node.drain_rate=100",
	"--cluster.move_within=20s",
}

// attendee is a subscribed client and its view of the channel's members.
type attendee struct {
	client *client.Client

	mu      sync.Mutex
	session string
	present map[string]bool // guarded by mu
	left    []string        // guarded by mu; in order
	twice   []string        // guarded by mu; members that joined while already present
}

func (a *attendee) joined(_ context.Context, m client.Member) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.present[m.Session] {
		a.twice = append(a.twice, m.Session)
	}
	a.present[m.Session] = true
}

func (a *attendee) gone(_ context.Context, m client.Member) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.present, m.Session)
	a.left = append(a.left, m.Session)
}

// attend connects n clients through the load balancer and subscribes them to one channel.
func attend(c *harness.Cluster, n int, channel string) (all []*attendee) {
	c.T.Helper()
	for i := range n {
		a := &attendee{present: make(map[string]bool)}
		a.client = harness.NewSDK(c.T, nil, client.Config{
			URL:      "ws://" + harness.FrontAddress + "/ws/demo",
			Protocol: harness.Protocols[i%2],
			Dial:     c.Front.Dial,
		})
		all = append(all, a)
		if err := a.client.Connect(testkit.Context(c.T)); err != nil {
			c.T.Fatal(err)
		}
		_, err := a.client.SubscribeWith(testkit.Context(c.T), client.SubscriptionConfig{
			Channel: channel,
			Handler: func(context.Context, client.Publication) {},
			OnJoin:  a.joined,
			OnLeave: a.gone,
		})
		if err != nil {
			c.T.Fatal(err)
		}
		a.session = a.client.Session().ID
	}
	return all
}

// awaitPresent waits until every attendee's member list contains exactly the given
// attendees.
func awaitPresent(t *testing.T, what string, all []*attendee) {
	t.Helper()
	want := make(map[string]bool)
	for _, a := range all {
		want[a.session] = true
	}
	for i, a := range all {
		var got map[string]bool
		if !testkit.Poll(func() bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			got = maps.Clone(a.present)
			return maps.Equal(got, want)
		}) {
			t.Fatalf("%s: client %d knows %d members, want %d", what, i, len(got), len(want))
		}
	}
}

// checkLeft verifies that exactly the members in want were reported as having left, and
// that no member joined twice.
func checkLeft(t *testing.T, what string, all []*attendee, want []string) {
	t.Helper()
	slices.Sort(want)
	for i, a := range all {
		a.mu.Lock()
		got := slices.Sorted(slices.Values(a.left))
		if !slices.Equal(got, want) || len(a.twice) > 0 {
			t.Errorf("%s: client %d was told that %v left, want %v; %v joined twice", what, i, got, want, a.twice)
		}
		a.mu.Unlock()
	}
}

// TestPresence subscribes clients on three nodes to two channels, one with history and one
// without. It verifies that each join and each leave is reported exactly once. Draining one
// node and killing another must produce no presence events, because all clients reconnect
// in time.
func TestPresence(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: attending, Errors: harness.EvictionErrors})
	rooms := map[string][]*attendee{"fire.room": nil, "room": nil}
	gone := map[string][]string{}
	for channel := range rooms {
		rooms[channel] = attend(c, 24, channel)
	}
	check := func(when string) {
		t.Helper()
		for channel, all := range rooms {
			awaitPresent(t, channel+" "+when, all)
			checkLeft(t, channel+" "+when, all, gone[channel])
		}
	}
	leave := func(n int) {
		t.Helper()
		for channel, all := range rooms {
			for _, a := range all[:n] {
				gone[channel] = append(gone[channel], a.session)
				if err := a.client.Close(testkit.Context(t)); err != nil {
					t.Fatal(err)
				}
			}
			rooms[channel] = all[n:]
		}
	}
	check("at first")

	c.Restart(c.Nodes[1])
	c.AwaitRing()
	check("after a drain")

	victim := c.Nodes[2]
	c.Crash(victim)
	testkit.Within(t, time.Minute, "the ring is without the dead node", func() bool {
		v := c.Nodes[0].View(t.Context())
		return v != nil && !slices.Contains(v.Ring.Nodes(), victim.ID)
	})
	for channel, all := range rooms {
		awaitPresent(t, channel+" after a crash", all)
	}
	leave(4)
	for channel, all := range rooms {
		awaitPresent(t, channel+" after some left", all)
	}
	c.Start(victim)
	c.AwaitRing()
	leave(4) // clients are now moving to the restarted node
	check("with all nodes again")
	for channel, stay := range rooms {
		checkRollCall(c, channel, stay)
	}
}

// checkRollCall queries a channel's presence both as a backend and as a client.
func checkRollCall(c *harness.Cluster, channel string, all []*attendee) {
	c.T.Helper()
	p, err := all[0].client.Presence(testkit.Context(c.T), channel)
	if err != nil || p.Total != len(all) || len(p.Members) != len(all) {
		c.T.Errorf("a client is answered %+v, %v: want %d members", p, err, len(all))
	}
	app := harness.ConnectApp(c.T, c.NATS.URL())
	answer, err := app.RequestWithContext(testkit.Context(c.T), "hw.presence.demo."+channel, nil)
	if err != nil {
		c.T.Fatal(err)
	}
	var call struct {
		Members []struct{ Session string }
		Total   int
	}
	if err := json.Unmarshal(answer.Data, &call); err != nil || call.Total != len(all) ||
		len(call.Members) != len(all) {
		c.T.Errorf("an application is answered %s, %v: want %d members", answer.Data, err, len(all))
	}
}

// TestSessionsPerUser opens more sessions for one user than auth.max_sessions_per_user
// allows, spread over three nodes. It verifies that the newest sessions are kept.
func TestSessionsPerUser(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes: 3,
		Args:  []string{"--auth.max_sessions_per_user=2", "--auth.hmac_secret=" + harness.Secret},
	})
	token := harness.MintToken(t, "--user=ann")
	var all []*client.Client
	for i := range 6 {
		for _, n := range c.Nodes {
			c.Front.Route(n.ID, "")
		}
		n := c.Nodes[i%3]
		c.Front.Route(n.ID, n.Edge)
		sdk := harness.NewSDK(c.T, nil, client.Config{
			URL:   "ws://" + harness.FrontAddress + "/ws/demo",
			Dial:  c.Front.Dial,
			Token: harness.TokenFunc(token),
		})
		if err := sdk.Connect(testkit.Context(t)); err != nil {
			t.Fatal(err)
		}
		all = append(all, sdk)
		live := all[max(0, len(all)-2):]
		for j, old := range all[:len(all)-len(live)] {
			testkit.Eventually(t, fmt.Sprintf("session %d of %d is ended", j, len(all)), func() bool {
				s, why := old.State()
				return s == client.Failed && why.Code == cause.SessionLimit
			})
		}
		for _, young := range live {
			if s, _ := young.State(); s != client.Connected {
				t.Fatalf("a session among the newest 2 of %d is %v", len(all), s)
			}
		}
	}
}
