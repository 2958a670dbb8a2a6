package ordered

import (
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// BenchmarkDispatchHistory measures the delivery of one live message of a channel with history.
func BenchmarkDispatchHistory(b *testing.B) {
	r := newRig(b, nil)
	at := r.follow("h.0")
	c := &channel{tenant: "acme", name: "h.1", stream: r.stream(), state: stateLive, verifiedAt: time.Now()}
	c.chain.through = at.Seq
	l := newTracker(r.lane, r.history.Reader, sink{}, &r.Counters) // owned by this goroutine, not by the lane
	l.channels["hw.live.acme.h.1"] = c
	const stored = "2026-11-22T17:00:00.123456789Z"
	m := &nats.Msg{Subject: "hw.live.acme.h.1", Data: make([]byte, 128), Header: nats.Header{
		streams.HeaderStream:   {c.stream.Name},
		streams.HeaderSequence: {""},
		streams.HeaderLast:     {""},
		streams.HeaderTime:     {stored},
	}}
	seq, last := at.Seq+1, "0"
	b.ReportAllocs()
	for b.Loop() {
		m.Header[streams.HeaderLast][0] = last
		last = strconv.FormatUint(seq, 10)
		m.Header[streams.HeaderSequence][0] = last
		l.Receive(m)
		seq++
	}
	if c.chain.last != seq-1 {
		b.Errorf("delivered up to %d of %d", c.chain.last, seq-1)
	}
}
