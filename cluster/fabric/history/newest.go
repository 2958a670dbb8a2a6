package history

import (
	"cmp"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// newestProbes is the maximum number of count requests (probes) used to find where a page
// of the newest messages starts.
//
// A stream can count a channel's messages from a given sequence number onward, but it
// cannot find the sequence number for a given count. An interpolation search finds that
// number in two or three probes if the channel receives messages at a steady rate. The
// alternative would be to read the channel from its start, which would transfer up to
// Class.HistoryMessages messages for each page.
const newestProbes = 12

// A span is a range of sequence numbers that contains the start of a page of the newest
// messages. Starting at the lower bound would yield more messages than the page requires,
// and starting at the upper bound would yield fewer.
type span struct {
	lo, hi           uint64
	countLo, countHi uint64
	probes           int
	want             uint64 // number of messages to read
	beyond           uint64 // number of messages at or after query.before; subtracted from each count
}

// findNewest finds the starting sequence number for a page of the newest messages.
func (p *page) findNewest() {
	p.reader.Last(p.stream, p.query.subject, func(a End, err *status.Error) {
		p.messages, p.later, p.end, p.beginning = nil, false, a, beginning{}
		switch {
		case err == status.ErrStopping: // this may run on another goroutine, so leave it to pages.fail to end the read
		case err != nil:
			p.complete(nil, err)
		case a.Seq == 0:
			p.respondAt(a.UpTo)
		case p.isPastBound(a.Seq):
			p.later = true
			p.countBeyond()
		case p.query.limit == 1:
			p.readFrom(a.Seq, 0)
		default:
			p.span = span{lo: 1, hi: a.Seq, countHi: 1, want: uint64(p.query.limit)}
			p.requestCountFrom(1)
		}
	})
}

// countBeyond counts the messages at or after query.before. It also uses the first of those
// messages to estimate the message size. Without the estimate, a request for a page of
// large messages could read a thousand messages and return only a few.
func (p *page) countBeyond() {
	request := streams.Query{Seq: p.query.before, NextFor: p.query.subject, Batch: 1}
	p.reader.queueGet(p.stream, request, func(a streams.Response) {
		if a.Err != nil || len(a.Messages) == 0 {
			p.retryStep(cmp.Or(a.Err, status.ErrReadBroken), p.findNewest)
			return
		}
		fitting := pageBytes/(len(a.Messages[0].Data)+1) + 1
		p.span = span{lo: 1, hi: p.query.before, want: uint64(min(p.query.limit, fitting)), beyond: a.Pending + 1}
		p.requestCountFrom(1)
	})
}

// requestCountFrom requests the number of messages in the channel from seq onward.
func (p *page) requestCountFrom(seq uint64) {
	p.span.probes++
	request := streams.Query{Seq: seq, NextFor: p.query.subject, Batch: 1}
	p.reader.queueGet(p.stream, request, func(a streams.Response) { p.handleProbe(seq, a) })
}

func (p *page) handleProbe(seq uint64, a streams.Response) {
	if a.Err != nil {
		p.retryStep(a.Err, func() { p.requestCountFrom(seq) })
		return
	}
	if len(a.Messages) == 0 { // the messages were just removed, or the replica is lagging
		p.retryStep(status.ErrReadBroken, p.findNewest)
		return
	}
	first, count := a.Messages[0].Seq, uint64(0)
	if !p.isPastBound(first) {
		count = max(a.Pending, p.span.beyond) + 1 - p.span.beyond
	}
	if seq == 1 {
		p.oldest, p.beginning = first, beginningOf(a)
	}
	begin, ok := p.span.narrow(seq, first, count, p.span.want)
	if ok {
		p.readFrom(begin, 0)
		return
	}
	p.requestCountFrom(begin)
}

// narrow updates the span with the result of a probe at seq. That result consists of the
// first sequence number found and the number of messages. If ok is true, the returned
// position is where reading should start. Otherwise it is the next position to probe. A
// starting position is accepted if it yields at most twice as many messages as needed.
func (s *span) narrow(seq, first, count, want uint64) (next uint64, ok bool) {
	switch {
	case count < want && seq > 1:
		s.hi, s.countHi = seq, count
	case count <= 2*want:
		return first, true // if seq is 1, this is the whole channel
	default:
		s.lo, s.countLo = first, count
	}
	if s.hi <= s.lo+1 || s.probes >= newestProbes {
		return s.lo, true
	}
	return s.nextProbe(want + want/2), false
}

// nextProbe returns the next position to probe. It interpolates linearly, but bisects on
// every third probe in case the channel's rate is uneven.
func (s *span) nextProbe(want uint64) uint64 {
	part := 0.5
	if s.probes%3 != 0 && s.countLo > s.countHi && want > s.countHi {
		part = float64(s.countLo-min(want, s.countLo)) / float64(s.countLo-s.countHi)
	}
	seq := s.lo + uint64(part*float64(s.hi-s.lo))
	return min(max(seq, s.lo+1), s.hi-1)
}
