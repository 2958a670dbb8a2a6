package fabric

import (
	"strconv"
	"strings"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// subjectSent is the prefix of a stamp. A stamp identifies a publication without history by the sending
// process and its uptime in microseconds. The stamp is the message's reply subject, because a header
// would be slower to parse and would count toward max_payload. Nothing responds on it.
const subjectSent = "sent."

// A LateReceiver is a Receiver that handles publications differently if a network fault has delayed them.
type LateReceiver interface {
	// DeliverLate replaces Deliver for a publication without history that was sent at least the
	// given time ago. A client that has connected since then may have received it on another node.
	DeliverLate(tenant string, p *clientv1.Publication, delay time.Duration)
}

// stamp returns a unique stamp for a publication that is sent now. It is empty if no other node can exist.
func (w *peerWatch) stamp() string {
	if w == nil || w.stampPrefix == "" {
		return ""
	}
	var buffer [96]byte
	uptime := time.Since(w.table.Start()).Microseconds() + 1 // rounded up, so that a delay is never overestimated
	for {
		last := w.lastStamp.Load()
		if uptime = max(uptime, last+1); w.lastStamp.CompareAndSwap(last, uptime) {
			return string(strconv.AppendInt(append(buffer[:0], w.stampPrefix...), uptime, 10))
		}
	}
}

// isStamp distinguishes a stamp from the reply subject of a backend, which may be used many times.
func (w *peerWatch) isStamp(reply string) bool {
	return w != nil && strings.HasPrefix(reply, w.subject(subjectSent, ""))
}

// delayOf returns a lower bound for the time since a publication was sent. It returns 0
// unless the publication has a stamp and its sender was silent recently.
func (w *peerWatch) delayOf(stamp string, now time.Time) time.Duration {
	if w == nil || stamp == "" {
		return 0
	}
	starts := w.state.Load().Delayed
	if starts == nil {
		return 0
	}
	process, text, _ := strings.Cut(strings.TrimPrefix(stamp, w.subject(subjectSent, "")), ".")
	start, isDelayed := starts[process]
	uptime, err := strconv.ParseInt(text, 10, 64)
	if !isDelayed || err != nil {
		return 0
	}
	return max(now.Sub(start)-time.Duration(uptime)*time.Microsecond, 0)
}

// deliverUnstored passes a publication without history to the Receiver.
func (f *Fabric) deliverUnstored(tenant string, p *clientv1.Publication, stamp string) {
	if f.cfg.Export.selects(p.Channel) && f.peers.isStamp(stamp) && f.repeats.isRepeat(stamp) {
		return
	}
	now := time.Now()
	p.TimeMs = uint64(now.UnixMilli())
	if delay := f.peers.delayOf(stamp, now); delay > 0 {
		if r, ok := f.receiver.(LateReceiver); ok {
			r.DeliverLate(tenant, p, delay)
			return
		}
	}
	f.receiver.Deliver(tenant, p)
}
