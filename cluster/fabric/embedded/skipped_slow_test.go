//go:build slow

package embedded

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/tests/testkit"
)

// The first server leads while the third is down. The second then loses the end of its Raft log, and is elected by the third.
func TestFollowersRecoverFromALogThatSkipsMessages(t *testing.T) {
	// nats-server takes its own snapshot two minutes after a start.
	const patience = 90 * time.Second
	for name, isWritten := range map[string]bool{"written": true, "idle": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := startReplicatedWith(t, blockedConfig(false, 3))
			awaitSameMessages(t, all, all[0].publish("early", 3))
			awaitAllTrusted(all)
			leaderFirst(all)
			for _, p := range all { // a leader without any snapshot would take one at its election
				testkit.Eventually(t, p.options.NodeID+" takes a snapshot", func() bool { // it fails while another one is in progress
					return p.server.JetStreamSnapshotStream(server.DEFAULT_GLOBAL_ACCOUNT, poweredStream) == nil
				})
			}
			all[2].stop()
			all[0].fillBlocks()
			last := uint64(3 + blockedMessages)
			second := all[1].witness.find(poweredStream).replica
			testkit.Eventually(t, "the second server has all messages", func() bool { return second.state().LastSeq == last })
			log := must(filepath.Glob(filepath.Join(escapeGlob(all[1].store.logBlocksDir(second.group().Group())), "*"+blockSuffix)))[0]
			for _, p := range all[:2] {
				p.witness.find(poweredStream).replica.group().Stop() // as in a crash, it takes no snapshot
			}
			all[0].stop()
			all[1].stop()
			all[1].check(os.Truncate(log, int64(bytes.Index(must(os.ReadFile(log)), payloadOf(blockedMessages/2)))))
			deadline := time.Now().Add(patience)
			awaitTrustAt := func(p *poweredServer) {
				testkit.Within(t, time.Until(deadline), p.options.NodeID+" is trusted", func() bool {
					v := p.witness.find(poweredStream)
					return v != nil && v.IsServing() && v.replica.state().LastSeq == last
				})
			}
			startAndElect(all[1:]...)
			if isWritten {
				last = all[1].publish("late", 1)
				awaitTrustAt(all[2])
			}
			all[0].start()
			for _, p := range all {
				awaitTrustAt(p)
			}
			awaitSameMessages(t, all, last)
		})
	}
}
