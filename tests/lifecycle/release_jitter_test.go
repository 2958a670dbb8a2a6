//go:build slow

package lifecycle

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestReleaseJitter delays the pongs of the clients on the node that runs a new release. It
// verifies that the operator tools name the release, the node loses weight and the rollout
// stops. All of these effects must end when the delays end.
//
// The test is not parallel, because the clients of other tests in this process would delay the pongs on all nodes.
func TestReleaseJitter(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterSetup{
		Nodes: 3,
		Args:  []string{"--edge.ping_interval=2s", "--edge.pong_timeout=1500ms", "--nats.rpc_timeout=2s"},
		Own: func(n *harness.Node) []string {
			if n.ID == "n3" {
				return []string{"--node.release=next"}
			}
			return []string{"--node.release=stable"}
		},
	})
	var late atomic.Bool // whether clients on n3 delay their pongs
	for _, n := range c.Nodes {
		for range 80 {
			answer(t, n, func() time.Duration {
				if n.ID == "n3" && late.Load() {
					return 300 * time.Millisecond
				}
				return 0
			})
		}
	}
	const trips = `hawser_edge_round_trip_seconds_count{network="127.0.0.0/16",release="next",tenant="demo"}`
	testkit.Within(t, 2*testkit.Patience, "enough round trips to compare", func() bool {
		return c.Node("n3").Metric(trips) > 1000
	})
	doctor := func() string {
		out, _, _ := harness.Run(t, nil, "doctor", "--admin=http://"+c.Leader().Process.Admin)
		return out
	}
	if out := doctor(); strings.Contains(out, "jitter") {
		t.Fatalf("while all is well: %s", out)
	}

	terms := func() (n int) {
		for _, one := range c.Nodes {
			n += strings.Count(one.Log.String(), "this node is now the Raft leader")
		}
		return n
	}
	led := terms()
	late.Store(true)
	began := time.Now()
	const what = "release next causes jitter in client round trips on n3: "
	testkit.Eventually(t, "hawser doctor names the release", func() bool { return strings.Contains(doctor(), what) })
	t.Logf("named after %v", time.Since(began).Round(time.Second))
	admin := "--admin=http://" + c.Leader().Process.Admin
	if out, _, _ := harness.Run(t, nil, "why", admin); !strings.HasPrefix(out, what) {
		t.Errorf("hawser why: got %q", out)
	}
	_, complaint, code := harness.Run(t, nil, "cluster", "restart", "n1", "--dry-run", admin)
	if code != 1 || !strings.Contains(complaint, what) {
		t.Errorf("hawser cluster restart goes on: %q, code %d", complaint, code)
	}
	testkit.Eventually(t, "n3 loses weight", func() bool {
		return c.Node("n1").MustView().Node("n3").GetHealthPermille() < 1000
	})

	late.Store(false)
	testkit.Within(t, 3*testkit.Patience, "it is over", func() bool {
		return !strings.Contains(doctor(), what) && c.Node("n1").MustView().Node("n3").GetHealthPermille() == 1000
	})
	for _, event := range []string{"jitter", "steady"} {
		if event == "steady" && terms() != led {
			break // the end is not logged if it happens during a leader change
		}
		hasLogged := func(n *harness.Node) bool { return strings.Contains(n.Log.String(), `"event":"`+event+`"`) }
		testkit.Eventually(t, "a node has logged "+event, func() bool { return slices.ContainsFunc(c.Nodes, hasLogged) })
	}
}

// answer connects a client that responds to each ping after a delay. The client runs until
// the test ends.
func answer(t *testing.T, n *harness.Node, delay func() time.Duration) {
	p := new(harness.SwarmPeer)
	if err := p.Dial(n.Process); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() {
		p.Conn.Close()
		<-done
	})
	if err := p.WriteFrame(frame.Text, []byte(`{"id":1,"connect":{}}`)); err != nil {
		t.Fatal(err)
	}
	_ = p.Conn.SetDeadline(time.Time{}) // cannot fail on an open connection
	go func() {                         // the cleanup function waits for this goroutine
		defer close(done)
		for {
			op, payload, err := p.ReadFrame()
			if op == frame.Ping {
				<-time.After(delay())
				err = p.WriteFrame(frame.Pong, payload)
			}
			if err != nil {
				return
			}
		}
	}()
}
