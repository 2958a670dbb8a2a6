//go:build slow

package handover

import (
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestDescriptors checks that upgrades leak no descriptors, either to the next binary or to the
// child process that checks it.
func TestDescriptors(t *testing.T) {
	t.Parallel()
	const upgrades = 3
	n := startNode(t, true, harness.Setup{Config: baseConfig, Args: slowPings()})
	c := n.connect(t)
	n.upgrade(1, 0)
	testkit.Eventually(t, "the node is ready", n.Ready)
	before := n.Metric("process_open_fds")
	for range upgrades {
		n.upgrade(1, 0)
		testkit.Eventually(t, "the node is ready", n.Ready)
	}
	testkit.Eventually(t, "the node has gained less than one descriptor per upgrade", func() bool {
		return n.Metric("process_open_fds") < before+upgrades
	})

	n.installScript(
		`echo "inherited $(ls -l /proc/$$/fd | grep -c -e socket: -e memfd: -e eventpoll -e /hawser)" >&2; exit 1`,
	)
	n.wantRefusal("inherited 0")
	c.Ping(t, "the upgrades")
}
