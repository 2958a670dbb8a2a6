//go:build slow

package faults

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// healTime is the time allowed for restoring stream replicas and voters while a busy
// machine runs several nodes.
const healTime = 3 * time.Minute

// crashErrors lists the ERROR log messages that are expected when core nodes fail.
var crashErrors = append([]string{"nats server", "nats error"}, harness.EvictionErrors...)

// insiders is a cluster with embedded NATS servers to which tests add nodes and from which
// they remove nodes.
type insiders struct {
	*harness.Cluster
}

func startInsiders(t *testing.T, nodes int) *insiders {
	t.Helper()
	return &insiders{harness.StartCluster(t, harness.ClusterSetup{Nodes: nodes, Errors: crashErrors})}
}

// join adds one node. It works even if other members are down.
func (c *insiders) join() *harness.Node {
	c.T.Helper()
	n := &harness.Node{ID: fmt.Sprintf("n%d", len(c.Nodes)+1), Host: harness.Loopback(), Dir: c.T.TempDir()}
	for _, other := range c.Live() {
		n.Join = append(n.Join, "--cluster.join=http://"+other.Process.Admin)
	}
	n.Join = append(n.Join, "--cluster.join_token="+c.Secret)
	c.Nodes = append(c.Nodes, n)
	c.Launch(n, n.Host+":0", n.Host+":0", n.Host+":0")
	c.Serve(n)
	if _, err := c.Admin().PromoteRaftServer(testkit.Context(c.T), api.RaftMember{ID: n.ID}); err != nil {
		// Autopilot would take ten seconds.
		c.T.Fatalf("promote %s: %v", n.ID, err)
	}
	return n
}

// remove removes a node through the admin API.
func (c *insiders) remove(n *harness.Node, how api.RemoveNode) {
	c.T.Helper()
	var err error
	retried := false
	if !testkit.PollFor(healTime, func() bool {
		_, err = c.Admin().ForgetNode(c.T.Context(), n.ID, how)
		// An attempt that timed out may still have removed the node.
		refusal, _ := errors.AsType[*api.Error](err)
		removed := retried && refusal != nil && refusal.Reason == api.ReasonNotFound
		retried = true
		return err == nil || removed
	}) {
		c.T.Fatalf("remove %s: %v", n.ID, err)
	}
}

// awaitSpare waits until the cluster reports that it tolerates want node failures and that
// all of its streams are fully replicated.
func (c *insiders) awaitSpare(want int) {
	c.T.Helper()
	var last string
	if !testkit.PollFor(healTime, func() bool {
		s, err := c.Admin().Cluster(c.T.Context())
		if err != nil || s.Survives == nil || s.NATS == nil {
			last = fmt.Sprint(err)
			return false
		}
		last = fmt.Sprintf("survives %d, NATS %+v", *s.Survives, *s.NATS)
		return *s.Survives == want && len(s.NATS.Servers) == len(c.Live()) && len(s.NATS.Streams) >= 2 &&
			!slices.ContainsFunc(s.NATS.Streams, func(s api.NATSStream) bool { return s.Missing > 0 })
	}) {
		c.T.Fatalf("%d nodes may not fail: %s", want, last)
	}
}

// loses kills a node. It verifies that the other nodes stay ready and that publishing with
// history still works.
func (c *insiders) loses(n *harness.Node) {
	c.T.Helper()
	others := harness.Without(c.Live(), n)
	l := harness.DialSDK(c.T, others[0].Process, client.Config{})
	c.Crash(n)
	testkit.Stays(c.T, 20*time.Second, "/readyz is green at all others after "+n.ID+" died", func() bool {
		for _, o := range others {
			if status, body, err := harness.Get("http://" + o.Process.Admin + "/readyz"); status != http.StatusOK {
				c.T.Logf("%s: %d %s, %v", o.ID, status, body, err)
				return false
			}
		}
		return true
	})
	if err := l.Publish(testkit.Context(c.T), "news", []byte("1")); err != nil {
		c.T.Errorf("publish: %v", err)
	}
	testkit.Eventually(c.T, "the publication is in the history", func() bool { // a replica may lag
		page, err := l.History(testkit.Context(c.T), "news", client.HistoryQuery{Limit: 1})
		return err == nil && len(page.Publications) == 1
	})
}

// TestReplaceEachNode removes one of four nodes, rejects a stranger, and replaces each of the
// other three nodes with a node that has a different ID. It verifies that the cluster still
// survives a failure afterward.
func TestReplaceEachNode(t *testing.T) {
	t.Parallel()
	c := startInsiders(t, 4)
	c.checkRemovedNodeStaysOut(c.Nodes[3])
	c.checkWrongTokenDoesNotCount()
	for _, old := range c.Live() {
		c.Crash(old)
		c.join()
		c.remove(old, api.RemoveNode{Force: true})
		c.awaitSpare(1)
	}
	c.Restart(c.Live()[0]) // all of the nodes that created the cluster are gone
	c.awaitSpare(1)
	c.loses(c.Leader())
}

// checkRemovedNodeStaysOut removes one of four nodes. If the node is started again, it must not
// rejoin until it has a new join token. It is then removed for good.
func (c *insiders) checkRemovedNodeStaysOut(gone *harness.Node) {
	t := c.T
	if _, err := c.Admin().StartDrain(testkit.Context(t), gone.ID, api.StartDrain{}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "a node that drains is red", func() bool { return !gone.Ready() })
	c.remove(gone, api.RemoveNode{})
	gone.Up = false
	testkit.Eventually(t, "the removed node stops by itself", gone.Gone)
	if gone.Exit() == 0 || !strings.Contains(gone.Log.String(), "hawser token join") {
		t.Errorf("exit code %d, want a failure that says what to do:\n%s", gone.Exit(), gone.Log)
	}
	c.awaitSpare(1)

	edge, admin := gone.Edge, gone.Process.Admin
	c.Launch(gone, edge, admin, gone.Peer)
	testkit.Eventually(t, "it is refused", gone.Gone)
	if gone.Exit() != 78 || !strings.Contains(gone.Log.String(), "was removed from its cluster") {
		t.Errorf("exit code %d, want 78, as nobody need start it again, and why:\n%s", gone.Exit(), gone.Log)
	}
	if n := len(c.Nodes[0].MustView().State.GetNodes()); n != 3 {
		t.Errorf("the ring has %d nodes, want 3", n)
	}
	c.awaitSpare(1)

	token, err := c.Admin().CreateToken(testkit.Context(t), api.CreateToken{Voter: true})
	if err != nil {
		t.Fatal(err)
	}
	gone.Join = []string{"--cluster.join=http://" + c.Nodes[0].Process.Admin, "--cluster.join_token=" + token.Secret}
	c.Launch(gone, edge, admin, gone.Peer)
	c.Serve(gone)
	testkit.Eventually(t, "with a new token it is back", func() bool {
		return c.Nodes[0].MustView().Node(gone.ID) != nil
	})
	c.remove(gone, api.RemoveNode{Force: true})
	gone.Up = false
	testkit.Eventually(t, "and goes again", gone.Gone)
	gone.ExitChecked = true
	c.awaitSpare(1)
}

// checkWrongTokenDoesNotCount verifies that a cluster of three nodes does not wait for the embedded
// NATS server of a node whose join was rejected.
func (c *insiders) checkWrongTokenDoesNotCount() {
	t := c.T
	stranger := &harness.Node{ID: "n8", Host: harness.Loopback(), Dir: t.TempDir(),
		Join: []string{"--cluster.join=http://" + c.Nodes[0].Process.Admin, "--cluster.join_token=hwj_j0_wrong"}}
	c.Launch(stranger, stranger.Host+":0", stranger.Host+":0", stranger.Host+":0")
	stranger.AwaitServing()
	testkit.Eventually(t, "it is refused", func() bool {
		return stranger.Log.Find("not in the cluster yet; retrying") != nil
	})
	status, body, err := harness.Get("http://" + stranger.Process.Admin + "/readyz")
	if err != nil || status != http.StatusServiceUnavailable {
		t.Errorf("/readyz: got %d %s, %v", status, body, err)
	}
	c.awaitSpare(1)
	stranger.Kill()
}

// TestLostForGood permanently loses two of three nodes. It follows the runbook to recover
// the placement ring on the last node and to remove the other two. All channels with
// history must then work again.
func TestLostForGood(t *testing.T) {
	t.Parallel()
	c := startInsiders(t, 3)
	c.awaitSpare(1)
	last := c.Nodes[0]
	before := harness.DialSDK(t, last.Process, client.Config{})
	publish := func(text string) {
		var err error
		if !testkit.PollFor(healTime,
			func() bool { err = before.Publish(t.Context(), "news", []byte(text)); return err == nil }) {
			t.Fatalf("publish %s: %v", text, err)
		}
	}
	c.Crash(c.Nodes[2])
	publish("kept") // stored by two of three replicas, including the last node
	c.Crash(c.Nodes[1])
	c.Crash(last)
	if _, errs, code := harness.Run(t, nil, "raft", "recover", last.Dir, "--yes"); code != 0 {
		t.Fatalf("raft recover: exit code %d: %s", code, errs)
	}
	c.Launch(last, last.Edge, last.Process.Admin, last.Peer)
	last.AwaitServing()
	last.Up = true
	for _, n := range c.Nodes[1:] {
		testkit.Eventually(t, n.ID+" is down", func() bool {
			_, err := c.Admin().SetDown(t.Context(), n.ID, "burned")
			return err == nil
		})
		c.remove(n, api.RemoveNode{Abandon: true})
	}
	var why string
	if !testkit.PollFor(healTime, func() bool {
		_, why, _ = harness.Get("http://" + last.Process.Admin + "/readyz")
		return last.Ready()
	}) {
		t.Fatalf("the last node is red: %s", why)
	}
	publish("on")
	page, err := before.History(testkit.Context(t), "news", client.HistoryQuery{Limit: 10})
	// A publication may appear twice if an attempt stored it but received no response.
	n := len(page.Publications)
	if err != nil || n < 2 || string(page.Publications[0].Data) != "kept" ||
		string(page.Publications[n-1].Data) != "on" {
		t.Errorf("history: got %+v, %v, want what was kept, and the new one", page, err)
	}
}
