package placement

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"hawser/proto/support/ticks"
)

// heartbeatTransport is a Raft transport that delays the leader's heartbeats until the next
// tick of the shared timer (see package ticks). The heartbeats are then sent together on a
// tick, when the leader process is awake anyway. If the clocks are synchronized, the
// followers wake up on the same tick. Without the delay, every heartbeat would wake two
// idle processes.
type heartbeatTransport struct {
	*raft.NetworkTransport
	lease    time.Duration
	received *heartbeatGate
	sent     *sync.Map // time of the last Raft heartbeat to each follower, by raft.ServerID
}

// AppendEntries implements raft.Transport. It can safely sleep, because raft sends each
// follower's heartbeats from a dedicated goroutine. That goroutine waits 10% to 20% of
// HeartbeatTimeout between heartbeats.
func (b heartbeatTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(args) {
		wait := ticks.Within(ticks.Step)
		if last, ok := b.sent.Load(id); ok && time.Since(last.(time.Time))+wait <= b.maxGap() {
			time.Sleep(wait)
		}
		b.sent.Store(id, time.Now())
	}
	return b.NetworkTransport.AppendEntries(id, target, args, resp)
}

// maxGap returns the longest gap between two Raft heartbeats that a delay may cause. A leader must
// reach a majority once per lease. raft waits for the response to a heartbeat, and then for up to
// 40% of the lease (see setHeartbeatTimeout). On a slow link or a busy machine, that leaves no
// time for a delay, so the heartbeat is sent immediately.
func (b heartbeatTransport) maxGap() time.Duration { return b.lease * 6 / 10 }

// isHeartbeat reports whether a request is a Raft heartbeat. It uses the same test as the raft
// library.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.Term != 0 && args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}
