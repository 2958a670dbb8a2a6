//go:build slow

package faults

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"hawser/cluster/ring"
	"hawser/edge/client"
	"hawser/tests/harness"
)

// TestNodeLoss kills a client node and then the leader, which is a core node. It verifies that no session is
// placed on a dead node, and that the node's clients resume their sessions without missing
// a publication. The keys of the other nodes must not move.
func TestNodeLoss(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 5, Errors: crashErrors})
	harness.NeedFiles(t, 10_000)
	channels := harness.ChannelNames(10)
	w := c.Gather(harness.Scaled(t, 500), channels)
	p := harness.StartPublisher(t, c.NATSURL(), channels, time.Second)
	w.AwaitNews(p)
	leader := c.Leader()
	for _, lost := range []*harness.Node{harness.Without(c.Nodes, c.Cores()...)[0], leader} {
		loseNode(c, lost, w, p)
	}
	p.Stop()
	w.AwaitLast(p)
	w.CheckSessions()
	w.CheckHistory(p)
	for _, n := range c.Live() {
		n.CheckAccounts()
	}
}

// loseNode kills one node and checks the effects on that node, on its clients and on all
// other clients.
func loseNode(c *harness.Cluster, lost *harness.Node, w *harness.Crowd, p *harness.Publisher) {
	t := c.T
	t.Helper()
	w.ResetEvents()
	before := c.Live()[0].MustView()
	hit := w.ListenersOn(lost)
	killed := time.Now()
	c.Crash(lost)
	c.AwaitDown(lost)
	down := time.Since(killed)
	c.AwaitRing()
	checkPlacing(c, lost)
	after := c.Live()[0].MustView()
	checkMoved(t, before, after, lost.ID)

	w.AwaitConnected()
	w.AwaitNews(p)
	back := time.Since(killed)
	t.Logf("%s: kill -9 to down in the ring %v (the promise is 5 s); all %d clients back and up to date %v after it",
		lost.ID, down.Round(time.Millisecond), len(hit), back.Round(time.Millisecond))
	for _, l := range w.Listeners {
		if l.Disturbed() && !slices.Contains(hit, l) {
			t.Errorf("client %d on %s saw %v; want nothing, as it was not on %s",
				l.Number, l.Client.Session().Node, l.Changes, lost.ID)
		}
	}
	for _, l := range hit {
		l.CheckBack(t, lost.ID)
	}
}

// checkPlacing requests placements from every live node. It verifies that each session is
// placed, and never on the lost node.
func checkPlacing(c *harness.Cluster, lost *harness.Node) {
	c.T.Helper()
	for _, n := range c.Live() {
		for i := range 50 {
			if got := askPlace(n, fmt.Sprintf("s%d", i)); got == lost.ID || got == "" {
				c.T.Errorf("%s places session s%d at %q, which is lost", n.ID, i, got)
			}
		}
	}
	for range 10 {
		conn := harness.DialSDK(c.T, nil, client.Config{
			URL:  "ws://" + harness.FrontAddress + "/ws/demo",
			Dial: c.Front.Dial,
		})
		if node := conn.Session().Node; node == lost.ID {
			c.T.Errorf("a new session was placed at %s, which is lost", node)
		}
	}
}

// askPlace returns the node that n's public port selects for a session.
func askPlace(n *harness.Node, session string) string {
	n.T.Helper()
	status, body, err := harness.Get("http://" + n.Edge + "/v1/place?tenant=demo&session=" + session)
	var answer struct{ Node string }
	if err != nil || status != http.StatusOK || json.Unmarshal([]byte(body), &answer) != nil {
		n.T.Errorf("%s: /v1/place answers %d %s, %v", n.ID, status, body, err)
	}
	return answer.Node
}

// checkMoved compares the owners of 10,000 keys in two views. A key may move only from the
// lost node, or because a node's share of the ring changed.
func checkMoved(t *testing.T, before, after *ring.View, lost string) {
	t.Helper()
	const keys = 10_000
	changed := changedNodes(before, after)
	if !slices.Contains(changed, lost) {
		t.Errorf("%s is not among the nodes whose part of the ring changed: %v", lost, changed)
	}
	moved := 0
	for i := range keys {
		key := ring.Key("demo", fmt.Sprintf("key-%d", i))
		was, _ := before.Ring.Owner(key)
		is, ok := after.Ring.Owner(key)
		if !ok || is == lost {
			t.Fatalf("key %d belongs to %q after %s was lost", i, is, lost)
		}
		if was == is {
			continue
		}
		moved++
		if !slices.Contains(changed, was) && !slices.Contains(changed, is) {
			t.Errorf("key %d moved from %s to %s; want only keys of %v to move", i, was, is, changed)
		}
	}
	t.Logf("%d of %d keys moved with the loss of %s; parts that changed: %v", moved, keys, lost, changed)
}

// changedNodes returns the nodes whose number of ring points differs between the views. A
// node's health can change at the same time as another node is lost.
func changedNodes(before, after *ring.View) (ids []string) {
	for _, n := range before.State.GetNodes() {
		if before.Ring.Points(n.GetId()) != after.Ring.Points(n.GetId()) {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}
