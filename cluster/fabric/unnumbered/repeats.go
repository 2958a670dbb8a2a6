package unnumbered

import (
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/live"
	"hawser/cluster/fabric/live/catchup"
)

// rememberedStamps is the least number of messages that Repeats remembers.
const rememberedStamps = 4096

// Repeats recognizes the second copy of a direct message.
//
// The arbiter receives such a message through a queue group. If a message reaches a server
// just after that server's member has left the group, nats-server passes the message on to the
// server of the next member. That server delivers it to its ordinary subscribers again (see
// processMsgResults in nats-server). The two copies are identical, so the filter cannot restore the order if the
// second one arrives first.
type Repeats struct {
	// Immutable after NewRepeats.
	node   Node
	stamps *catchup.Subjects

	mu           sync.Mutex
	newer, older map[string]struct{} // guarded by mu
}

// NewRepeats returns a filter that has seen no message.
func NewRepeats(node Node) *Repeats {
	return &Repeats{node: node, stamps: catchup.NewSubjects(node.Endpoint.Prefix)}
}

// IsRepeat reports whether m is the second copy of a direct message that has no number and expects a response. NATS
// repeats it when another node has just left. Messages without a reply subject cannot be told from deliberate
// repetitions.
func (r *Repeats) IsRepeat(m *nats.Msg, kind bus.Kind) bool {
	isDirectRequest := kind != bus.KindFire && m.Reply != "" && !live.IsForArbiter(m)
	if !isDirectRequest || !r.node.Peers.HasJustLostPeer() || r.stamps.IsNumbered(m.Reply) {
		return false
	}
	return r.record(strconv.FormatUint(fingerprint(m), 36))
}

// record records a stamp, and reports whether it was recorded before.
func (r *Repeats) record(stamp string) bool {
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
