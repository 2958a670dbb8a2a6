//go:build slow

package handover

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// startCoreSite starts three core nodes, followed by client nodes.
func startCoreSite(t *testing.T, clients int) *site {
	s := startSite(t, 3, "file", "--node.supervised")
	s.Add(clients)
	out := s.runCommand(func() {}, "cluster", "core", "n1", "n2", "n3")
	if !strings.Contains(out, fmt.Sprint("client nodes  ", clients)) {
		t.Fatalf("want %d client nodes:\n%s", clients, out)
	}
	return s
}

// TestBatch upgrades two client nodes in place at the same time, and then drains and restarts both.
//
// The test is not parallel, because its nodes would make those of other tests exceed the time limits of an upgrade.
func TestBatch(t *testing.T) {
	s := startCoreSite(t, 2)
	batch := s.Nodes[3:]

	s.checkInvisible(t, func(awaitTraffic func()) {
		s.delayStart(batch[0], "sleep 2")
		s.delayStart(batch[1], "sleep 7") // presence on the other node would stop waiting for a silent node by then
		s.restartBatch(func(n *clusterv1.Node) bool { return ring.IsPaused(n, time.Now()) }, "--upgrade")
		awaitTraffic()

		// When n5 pauses, it cannot know that n4 will follow.
		const paused = "starting the new binary"
		earlier, hasFollowed := batch[1].Log.Count(paused), false
		s.runCommand(func() {
			if !hasFollowed && batch[1].Log.Count(paused) > earlier {
				hasFollowed = true
				s.upgrade(batch[0])
			}
		}, "node", "upgrade", "n5")
		if !hasFollowed {
			t.Error("n4 was not upgraded during the pause of n5")
		}
		awaitTraffic()
	})
	for _, n := range s.Nodes[:3] {
		if buffered := n.Metric("hawser_fabric_backlog_messages_total"); buffered != 0 {
			t.Errorf("%s has buffered %v messages, want the paused nodes to fetch them", n.ID, buffered)
		}
	}

	channels := []string{"room.drained"}
	crowd := s.Gather(25, channels)
	publisher := harness.StartPublisher(t, s.Nodes[0].NATS, channels, 50*time.Millisecond)
	crowd.AwaitNews(publisher)
	crowd.ResetEvents()
	before := s.Nodes[0].MustView()
	s.restartBatch(func(n *clusterv1.Node) bool { return n.GetState() != clusterv1.NodeState_NODE_STATE_ACTIVE })
	for _, n := range batch {
		got := n.MustView().Node(n.ID)
		if got.GetIncarnation() <= before.Node(n.ID).GetIncarnation() || !got.GetNatsClient() {
			t.Errorf("got the record %v, want a client node with a new incarnation", got)
		}
	}
	publisher.Stop()
	crowd.AwaitLast(publisher)
	crowd.CheckHistory(publisher)
	crowd.CheckUndisturbed()
}

// restartBatch runs hawser cluster restart for n4 and n5, and verifies that isAbsent held for both at the
// same time. It acts as their supervisor and as the load balancer's health check.
func (s *site) restartBatch(isAbsent func(*clusterv1.Node) bool, flags ...string) {
	s.T.Helper()
	overlapped := false
	supervise := func() {
		view := s.Nodes[0].MustView()
		if !overlapped {
			overlapped = isAbsent(view.Node("n4")) && isAbsent(view.Node("n5"))
		}
		for _, n := range s.Nodes[3:] {
			if n.Gone() {
				if code := n.Exit(); code != 75 {
					s.T.Errorf("%s: got exit code %d, want 75, which asks for a restart", n.ID, code)
				}
				s.Start(n)
			}
			if view.Node(n.ID).GetState() == clusterv1.NodeState_NODE_STATE_ACTIVE {
				s.Front.Route(n.ID, n.Edge)
			} else {
				s.Front.Route(n.ID, "")
			}
		}
	}
	// With --force, a node that a busy test machine makes unhealthy does not stop the command.
	out := s.runCommand(supervise,
		slices.Concat([]string{"cluster", "restart", "n4", "n5", "--batch=2", "--force"}, flags)...)
	if !overlapped || !strings.Contains(out, "restart order: n4 + n5\n") {
		s.T.Errorf("the nodes were not restarted together:\n%s", out)
	}
}

// runCommand runs a hawser command that must succeed, and calls meanwhile repeatedly until it has ended.
func (s *site) runCommand(meanwhile func(), args ...string) (output string) {
	s.T.Helper()
	args = append(args, "--admin=http://"+s.Nodes[0].Process.Admin)
	var stderr string
	var code int
	var ended atomic.Bool
	var running sync.WaitGroup
	s.T.Cleanup(running.Wait) // the command exits when the test's context is canceled
	running.Go(func() {
		defer ended.Store(true)
		output, stderr, code = harness.Run(s.T, nil, args...)
	})
	testkit.Within(s.T, harness.DrainTime, "the command ends", func() bool {
		meanwhile()
		return ended.Load()
	})
	if code != 0 {
		s.T.Fatalf("hawser %v: exit code %d\n%s%s", args, code, output, stderr)
	}
	return output
}
