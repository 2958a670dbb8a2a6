package fabric

import (
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
)

// rememberedStamps is the least number of publications that a repeatFilter remembers.
const rememberedStamps = 4096

// A repeatFilter recognizes the second copy of a publication on an exported channel, or of a direct message.
//
// The forwarding node and the arbiter receive them through queue groups. If a message reaches a server
// just after that server's member has left the group, nats-server passes the message on to the
// server of the next member. That server delivers it to its ordinary subscribers again (see
// processMsgResults in nats-server). The two copies are identical, so the filter cannot restore the order if the
// second one arrives first. The zero value is ready for use.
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

// isRepeat reports whether m is the second copy of a message without a number. It recognizes a publication of release
// 0.4.0 on an exported channel, and a direct message that expects a response. The latter is repeated when another node
// has just left. Messages without a reply subject cannot be told from deliberate repetitions.
func (f *Fabric) isRepeat(seen *repeatFilter, k bus.Kind, name string, m *nats.Msg) bool {
	if m.Reply == "" || isForArbiter(m) || f.peers == nil {
		return false
	}
	if k == bus.KindFire {
		return f.cfg.Export.selects(name) && f.stamps.IsStamp(m.Reply) && !f.stamps.IsNumbered(m.Reply) && seen.isRepeat(m.Reply)
	}
	leftAt := f.peers.leftAt.Load()
	return leftAt != nil && time.Since(*leftAt) < f.cfg.CanaryTimeout && seen.isRepeat(strconv.FormatUint(fingerprint(m), 36))
}
