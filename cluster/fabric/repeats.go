package fabric

import "sync"

// rememberedStamps is the least number of publications that a repeatFilter remembers.
const rememberedStamps = 4096

// A repeatFilter recognizes the second copy of a publication on an exported channel.
//
// The forwarding node receives these channels through a queue group. If a message reaches a server
// just after that server's member has left the group, nats-server passes the message on to the
// server of the next member. That server delivers it to its ordinary subscribers again (see
// processMsgResults in nats-server). The zero value is ready for use.
type repeatFilter struct {
	mu           sync.Mutex
	newer, older map[string]struct{} // guarded by mu
}

// isRepeat records a stamp, and reports whether it was recorded before.
func (r *repeatFilter) isRepeat(stamp string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, isNewer := r.newer[stamp]
	if _, isOlder := r.older[stamp]; isNewer || isOlder {
		return true
	}
	if r.newer == nil || len(r.newer) == rememberedStamps {
		r.newer, r.older = map[string]struct{}{}, r.newer
	}
	r.newer[stamp] = struct{}{}
	return false
}
