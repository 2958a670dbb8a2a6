//go:build slow

package messaging

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestPresence subscribes clients on three nodes to two channels, one with history and one
// without. It verifies that each join and each leave is reported exactly once. Draining one
// node and killing another must produce no presence events, because all clients reconnect
// in time.
func TestPresence(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Args: harness.PresenceFlags, Errors: harness.EvictionErrors})
	rooms := map[string][]*harness.Attendee{"fire.room": nil, "room": nil}
	gone := map[string][]string{}
	for channel := range rooms {
		rooms[channel] = harness.Attend(c, 24, channel)
	}
	check := func(when string) {
		t.Helper()
		for channel, all := range rooms {
			harness.AwaitPresent(t, channel+" "+when, all)
			harness.CheckLeft(t, channel+" "+when, all, gone[channel])
		}
	}
	leave := func(n int) {
		t.Helper()
		for channel, all := range rooms {
			for _, a := range all[:n] {
				gone[channel] = append(gone[channel], a.Session)
				if err := a.Client.Close(testkit.Context(t)); err != nil {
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
		harness.AwaitPresent(t, channel+" after a crash", all)
	}
	leave(4)
	for channel, all := range rooms {
		harness.AwaitPresent(t, channel+" after some left", all)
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
func checkRollCall(c *harness.Cluster, channel string, all []*harness.Attendee) {
	c.T.Helper()
	p, err := all[0].Client.Presence(testkit.Context(c.T), channel)
	if err != nil || p.Total != len(all) || len(p.Members) != len(all) {
		c.T.Errorf("a client is answered %+v, %v: want %d members", p, err, len(all))
	}
	app := harness.ConnectApp(c.T, c.NATSURL())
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
