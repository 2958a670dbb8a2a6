package placement

import (
	"time"

	"github.com/hashicorp/raft"

	"hawser/proto/support/ticks"
)

// beats is raft's transport. It holds a leader's heartbeats until the next common tick: they
// go out together, while this process and, with clocks that agree, its followers are awake
// anyway. Each would wake two idle processes otherwise.
type beats struct {
	*raft.NetworkTransport
	lease    time.Duration
	received *receivedBeats
}

// AppendEntries implements raft.Transport. Each follower's heartbeats have a goroutine of
// raft's, which sends the next one after a tenth to a fifth of HeartbeatTimeout.
func (b beats) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if heartbeat(args) {
		if wait := ticks.Within(ticks.Step); wait <= b.hold() {
			time.Sleep(wait)
		}
	}
	return b.NetworkTransport.AppendEntries(id, target, args, resp)
}

// hold is the longest wait. A leader must hear of a majority once in each lease. raft sends
// a heartbeat up to two fifths of it after the last one (see pace), so seven tenths may pass.
// One that comes late and has missed its tick goes out at once.
func (b beats) hold() time.Duration { return min(b.lease*3/10, ticks.Step) }

// heartbeat reports whether a request says only who leads. raft's own way to tell is the same.
func heartbeat(args *raft.AppendEntriesRequest) bool {
	return args.Term != 0 && args.PrevLogEntry == 0 && args.PrevLogTerm == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}
