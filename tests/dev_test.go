//go:build slow

package tests

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// devCluster is a hawser dev process that runs three nodes.
type devCluster struct {
	*harness.Process
	nodes []devNode // sorted by ID
}

type devNode struct {
	ID    string `json:"id"`
	State string `json:"state"`
	Admin string `json:"admin_url"`
	URL   string `json:"public_url"`
}

// startDev starts hawser dev and waits until all three nodes are in the placement ring and
// ready.
func startDev(t *testing.T, args ...string) *devCluster {
	t.Helper()
	// The embedded NATS servers close their routes one at a time, so the remaining servers
	// log errors.
	d := &devCluster{
		Process: harness.Launch(t, harness.Setup{
			Command: "dev",
			Config:  "node: {log_format: json}\n",
			Args:    args,
			Errors:  []string{"nats server"},
		}),
	}
	d.AwaitServing()
	testkit.Eventually(t, "three nodes are active", func() bool {
		d.nodes = d.list(t)
		return len(d.nodes) == 3 && d.nodes[0].State == "active" && d.nodes[1].State == "active" &&
			d.nodes[2].State == "active"
	})
	for _, n := range d.nodes {
		testkit.Eventually(t, n.ID+" is ready", func() bool {
			status, _, err := harness.Get(n.Admin + "/readyz")
			return err == nil && status == 200
		})
	}
	return d
}

// run runs a hawser command against the cluster's admin endpoint.
func (d *devCluster) run(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return harness.Run(t, []string{"HAWSER_ADMIN=http://" + d.Admin}, args...)
}

// list returns the nodes that hawser node ls reports, or nil if the command fails.
func (d *devCluster) list(t *testing.T) []devNode {
	t.Helper()
	var all struct {
		Nodes []devNode `json:"nodes"`
	}
	out, _, code := d.run(t, "node", "ls", "-o", "json")
	if code != 0 {
		return nil
	}
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		t.Fatalf("node ls: %v: %s", err, out)
	}
	return all.Nodes
}

// TestDevCluster runs the README's first command, which starts three nodes in one process,
// and follows the suggestions in its banner. It verifies that an SDK client does not notice
// a drain while publications continue, and that Ctrl-C stops the process.
func TestDevCluster(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	victim := d.nodes[1]
	var left atomic.Int32 // number of times the client left the connected state
	c := harness.DialSDK(t, nil, client.Config{
		URL: victim.URL + "/ws/demo",
		OnState: func(_ context.Context, change client.StateChange) {
			if change.From == client.Connected {
				left.Add(1)
			}
		},
	})
	if at := c.Session().Node; at != victim.ID {
		t.Fatalf("the session is on %s: want a node to keep the new sessions that come to it, %s", at, victim.ID)
	}
	got := subscribeDev(t, c)
	nc := natstest.Connect(t, d.NATS)
	sent := 0
	publish := func() {
		t.Helper()
		if err := nc.Publish("hw.pub.demo.chat", fmt.Appendf(nil, "%d", sent)); err != nil {
			t.Fatal(err)
		}
		sent++
	}
	publish()
	out, errs, code := d.run(t, "node", "drain", victim.ID, "--wait")
	if code != 0 {
		t.Fatalf("node drain: exit %d: %s%s", code, out, errs)
	}
	publish()
	testkit.Eventually(t, "the session lives elsewhere", func() bool { return c.Session().Node != victim.ID })
	publish()
	testkit.Eventually(t, "all publications are there", func() bool { return len(got.All()) >= sent })
	for i, data := range got.All() {
		if string(data) != fmt.Sprint(i) {
			t.Errorf("publication %d is %s: want each once, in order", i, data)
		}
	}
	// On a busy machine, a node may learn about the drain late and send the client back.
	// This causes an extra move, which the application must not notice either.
	if n, s := left.Load(), c.Stats(); n != 0 || s.Gaps != 0 || s.Moves == 0 {
		t.Errorf("the client noticed: left connected %d times, %+v", n, s)
	}
	d.Signal(os.Interrupt)
	if code := d.Exit(); code != 0 {
		t.Errorf("exit %d after Ctrl-C, want 0", code)
	}
}

// subscribeDev subscribes as soon as the new cluster's JetStream streams have a leader.
func subscribeDev(t *testing.T, c *client.Client) *harness.Sink {
	t.Helper()
	s := new(harness.Sink)
	testkit.Eventually(t, "the channel has history", func() bool {
		_, err := c.Subscribe(testkit.Context(t), "chat", func(_ context.Context, p client.Publication) {
			s.Add(p.Data)
		})
		return err == nil
	})
	return s
}
