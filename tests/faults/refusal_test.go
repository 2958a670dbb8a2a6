//go:build slow

package faults

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// refusalErrors lists the ERROR log messages that these tests expect.
var refusalErrors = append([]string{
	"another process is using this node ID; give each node a unique ID, or wait for the old process to stop"},
	harness.EvictionErrors...)

// TestRefusals makes the mistakes that operators and nodes can make, on a cluster of three
// nodes. It verifies that each mistake gets the documented response and leaves the cluster
// state unchanged.
func TestRefusals(t *testing.T) {
	t.Parallel()
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Errors: refusalErrors})
	for _, story := range []struct {
		name string
		run  func(*testing.T, *harness.Cluster)
	}{
		{"twin", refuseTwin}, {"stranger", refuseStranger}, {"expired token", refuseExpiredToken},
		{"values", refuseValues}, {"repeats", answerRepeats}, {"follower", forwardWrites},
	} {
		t.Run(story.name, func(t *testing.T) {
			before := c.Nodes[0].MustView().State
			story.run(t, c)
			checkMembers(c, t, before)
		})
	}
	t.Run("leader lost", func(t *testing.T) { loseLeaderMidCommand(t, c) }) // the frozen leader may be evicted
}

// checkMembers verifies that the cluster has the same members as in the before state.
func checkMembers(c *harness.Cluster, t *testing.T, before *clusterv1.State) {
	t.Helper()
	after := c.Nodes[0].MustView()
	if len(after.State.GetNodes()) != len(before.GetNodes()) {
		t.Errorf("%d members: want %d as before", len(after.State.GetNodes()), len(before.GetNodes()))
	}
	for _, was := range before.GetNodes() {
		is := after.Node(was.GetId())
		if is.GetIncarnation() != was.GetIncarnation() || is.GetPeerAddr() != was.GetPeerAddr() ||
			is.GetState() != was.GetState() {
			t.Errorf("%s is %v now; want it as it was, %v", was.GetId(), is, was)
		}
	}
}

// refuseNode starts a node that the cluster must reject, and waits until the node logs the
// reason.
func refuseNode(c *harness.Cluster, t *testing.T, why string, args ...string) {
	t.Helper()
	h := harness.Launch(t, harness.Setup{
		Config: harness.ClusterConfig,
		Errors: refusalErrors,
		Args: append([]string{
			"--nats.cluster_listen=" + harness.FreeAddresses(t, 1)[0],
			"--cluster.join=http://" + c.Nodes[0].Process.Admin,
		}, args...),
	})
	h.AwaitServing()
	var said string
	if !testkit.Poll(func() bool {
		line := h.Log.Find("not in the cluster yet; retrying")
		said, _ = line["err"].(string)
		return strings.Contains(said, why)
	}) {
		t.Errorf("it says %q; want %q in it", said, why)
	}
	if h.Ready() {
		t.Error("/readyz is green, and the node is not in the cluster")
	}
	h.Kill()
}

// refuseTwin verifies that a node with the ID of an existing member is rejected.
func refuseTwin(t *testing.T, c *harness.Cluster) {
	refuseNode(c, t, "node n2 is already a member", "--node.id=n2", "--cluster.join_token="+c.Secret)
}

// refuseStranger verifies that the cluster rejects a node with a different cluster name,
// and an admin request with a different cluster ID.
func refuseStranger(t *testing.T, c *harness.Cluster) {
	refuseNode(c, t, `configured for cluster "other"`, "--node.id=n9", "--cluster.name=other",
		"--cluster.join_token="+c.Secret)
	a := harness.NewAdmin(t, adminclient.Config{
		URLs:      []string{"http://" + c.Nodes[0].Process.Admin},
		HTTP:      harness.Web,
		ClusterID: "0123456789abcdef",
	})
	_, err := a.SetWeight(testkit.Context(t), "n1", 50)
	wantReason(t, err, api.ReasonRefused)
}

// refuseExpiredToken verifies that a join token is rejected after it expires.
func refuseExpiredToken(t *testing.T, c *harness.Cluster) {
	uses := uint32(0)
	token, err := c.Admin().CreateToken(testkit.Context(t), api.CreateToken{Uses: &uses, TTLSeconds: 1, Voter: true})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the token has expired", func() bool { return time.Now().After(token.Token.Expires) })
	refuseNode(c, t, "expired", "--node.id=n9", "--cluster.join_token="+token.Secret)
	refuseNode(c, t, "invalid join token", "--node.id=n9", "--cluster.join_token=nobody.knows-this-one")
}

// refuseValues verifies that requests are rejected if they contain out-of-range values,
// stale indexes or unknown nodes.
func refuseValues(t *testing.T, c *harness.Cluster) {
	a := c.Admin()
	_, err := a.SetWeight(testkit.Context(t), "n1", 10_001)
	wantReason(t, err, api.ReasonInvalid)
	_, err = a.SetWeight(testkit.Context(t), "n9", 100)
	wantReason(t, err, api.ReasonNotFound)

	old, err := a.Node(testkit.Context(t), "n1")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.SetWeight(testkit.Context(t), "n1", 150, adminclient.IfMatch(old.ModifyIndex)); err != nil {
		t.Errorf("with the modify_index just read: %v", err)
	}
	_, err = a.SetWeight(testkit.Context(t), "n1", 200, adminclient.IfMatch(old.ModifyIndex))
	wantReason(t, err, api.ReasonPreconditionFailed)
	c.WantWeight(t, "n1", 150)
	if _, err := a.SetWeight(testkit.Context(t), "n1", 200, adminclient.DryRun()); err != nil {
		t.Errorf("dry run: %v", err)
	}
	c.WantWeight(t, "n1", 150)
}

// answerRepeats verifies that a repeated command gets the same response and is applied only
// once. The same idempotency key with a different body counts as a different command.
func answerRepeats(t *testing.T, c *harness.Cluster) {
	key := adminclient.IdempotencyKey("ticket-4711")
	first, err := c.Admin().SetWeight(testkit.Context(t), "n2", 80, key)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Admin().SetWeight(testkit.Context(t), "n2", 90); err != nil {
		t.Fatal(err)
	}
	again, err := c.Nodes[1].AdminClient().SetWeight(testkit.Context(t), "n2", 80, key)
	if err != nil || again.ModifyIndex != first.ModifyIndex || again.Outcome != first.Outcome {
		t.Errorf("the repeat got %+v, %v; want the answer of the first, %+v", again, err, first)
	}
	c.WantWeight(t, "n2", 90)
}

// forwardWrites verifies that a follower forwards a write to the leader, and that a write
// is forwarded at most once.
func forwardWrites(t *testing.T, c *harness.Cluster) {
	leader := c.Leader()
	follower := harness.Without(c.Nodes, leader)[0]
	if _, err := follower.AdminClient().SetWeight(testkit.Context(t), "n3", 120); err != nil {
		t.Errorf("by a follower: %v", err)
	}
	c.WantWeight(t, "n3", 120)

	request, err := http.NewRequestWithContext(testkit.Context(t), http.MethodPut,
		"http://"+follower.Process.Admin+"/v1/nodes/n3/weight", strings.NewReader(`{"weight":130}`))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Hawser-Forwarded", "1")
	answer, err := harness.Web.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusMisdirectedRequest {
		t.Errorf("a second hop got %d, want %d", answer.StatusCode, http.StatusMisdirectedRequest)
	}
	c.WantWeight(t, "n3", 120)
}

// loseLeaderMidCommand freezes the leader while it handles a command that a follower
// forwarded. The response must report an unknown outcome. After a retry with the same
// idempotency key, the next leader must apply the command exactly once.
func loseLeaderMidCommand(t *testing.T, c *harness.Cluster) {
	leader := c.Leader()
	others := harness.Without(c.Nodes, leader)
	before, err := others[0].AdminClient().Node(testkit.Context(t), "n1")
	if err != nil {
		t.Fatal(err)
	}
	leader.Signal(syscall.SIGSTOP)
	leader.Up = false
	key := adminclient.IdempotencyKey(fmt.Sprintf("mid-%s", leader.ID))
	_, err = others[0].AdminClient().SetWeight(testkit.Context(t), "n1", 70, key)
	var refused *api.Error
	isTemporary := errors.As(err, &refused) && refused.Temporary
	if err != nil && !isTemporary {
		t.Errorf("got %v; want a temporary error, or the answer of the next leader", err)
	}
	t.Logf("the first try got %v", err)
	first, err := c.Admin().SetWeight(testkit.Context(t), "n1", 70, key, adminclient.IfMatch(0))
	if err != nil {
		t.Fatalf("with another leader: %v", err)
	}
	leader.Signal(syscall.SIGCONT)
	leader.Up = true
	c.AwaitRing()
	c.WantWeight(t, "n1", 70)
	again, err := c.Admin().SetWeight(testkit.Context(t), "n1", 70, key)
	if err != nil || again.ModifyIndex != first.ModifyIndex {
		t.Errorf("the repeat got %+v, %v; want the answer of the first, %+v", again, err, first)
	}
	testkit.Eventually(t, leader.ID+" follows, with the same state", func() bool {
		v := leader.View(t.Context())
		return v != nil && v.Node("n1").GetWeight() == 70
	})
	if first.ModifyIndex <= before.ModifyIndex {
		t.Errorf("modify_index %d after %d", first.ModifyIndex, before.ModifyIndex)
	}
}
