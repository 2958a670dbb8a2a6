package placement

import (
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
}

// AppendEntries implements raft.Transport. It can safely sleep, because raft sends each
// follower's heartbeats from a dedicated goroutine. That goroutine waits 10% to 20% of
// HeartbeatTimeout between heartbeats.
func (b heartbeatTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(args) {
		if wait := ticks.Within(ticks.Step); wait <= b.maxDelay() {
			time.Sleep(wait)
		}
	}
	return b.NetworkTransport.AppendEntries(id, target, args, resp)
}

// maxDelay returns the longest time that a heartbeat may be delayed. A leader must reach a
// majority once per lease. raft waits up to 40% of the lease between heartbeats (see
// setHeartbeatTimeout). A delay of up to 30% therefore keeps the gap within 70% of the
// lease. If the next tick is further away than maxDelay, the heartbeat is sent immediately.
func (b heartbeatTransport) maxDelay() time.Duration { return min(b.lease*3/10, ticks.Step) }

// isHeartbeat reports whether a request is a heartbeat. It uses the same test as the raft
// library.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.Term != 0 && args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}
