//go:build slow

package handover

import (
	"testing"

	"hawser/tests/harness"
)

// TestUpgradeOfNodeThatCanGrow upgrades a single node whose NATS server is clustered. Its
// history is in memory, so the stream has to be carried over to the new process.
func TestUpgradeOfNodeThatCanGrow(t *testing.T) {
	const config = `
auth: {allow_anonymous: true}
nats: {max_memory: 1GiB}
channels:
  - {pattern: 'fire.>', subscribe: allow, publish: allow, publish_to: channel}
  - {pattern: 'room.>', subscribe: allow, publish: allow, publish_to: channel, class: history, history_messages: 5000, storage: memory}
`
	n := startNode(t, true, harness.Setup{
		Config: config,
		Args:   []string{"--nats.cluster_listen=" + harness.Loopback() + ":6222"},
	})
	harness.UpgradeUnderTraffic(t, harness.UpgradeTarget{
		Edge: n.Edge,
		TLS:  n.tls,
		NATS: n.NATS,
		Upgrade: func(clients int) int64 {
			pause := n.upgrade(clients, 0).PauseMs
			t.Logf("pause %d ms: %v", pause, n.Log.Find("upgraded in place")["steps"])
			return pause
		},
	})
}
