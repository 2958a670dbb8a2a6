package network

import "sync"

// segmentBuffer holds the unread bytes in one direction of a connection. Buffers are
// pooled, and an idle connection does not hold any.
type segmentBuffer struct {
	bytes  []byte
	read   int // offset of the first unread byte
	ready  int // number of unread bytes that have arrived
	marks  []mark
	passed int // number of segments that have arrived
}

// mark records the size and arrival time of one segment.
type mark struct {
	at   int64
	size int
}

// maxPooledBytes is the largest buffer capacity that is returned to the pool.
const maxPooledBytes = 64 << 10

var bufferPool = sync.Pool{New: func() any { return new(segmentBuffer) }}

func (q *segmentBuffer) recycle() {
	if cap(q.bytes) <= maxPooledBytes {
		*q = segmentBuffer{bytes: q.bytes[:0], marks: q.marks[:0]}
		bufferPool.Put(q)
	}
}

// append adds a segment to the buffer. It compacts the buffer's two slices before growing
// them, so that their size stays proportional to the amount of unread data.
func (q *segmentBuffer) append(p []byte, at int64) {
	if len(q.bytes)+len(p) > cap(q.bytes) && q.read > len(q.bytes)/2 {
		q.bytes = q.bytes[:copy(q.bytes, q.bytes[q.read:])]
		q.read = 0
	}
	q.bytes = append(q.bytes, p...)
	if n := len(q.marks); n > q.passed && q.marks[n-1].at == at {
		q.marks[n-1].size += len(p) // merge segments with the same arrival time
		return
	}
	if len(q.marks) == cap(q.marks) && q.passed > len(q.marks)/2 {
		q.marks = q.marks[:copy(q.marks, q.marks[q.passed:])]
		q.passed = 0
	}
	q.marks = append(q.marks, mark{at, len(p)})
}

// advance marks as readable all segments that have arrived by the given time. It reports
// whether any data can be read.
func (q *segmentBuffer) advance(now int64) bool {
	for q.passed < len(q.marks) && q.marks[q.passed].at <= now {
		q.ready += q.marks[q.passed].size
		q.passed++
	}
	return q.ready > 0
}

func (q *segmentBuffer) readArrived(p []byte) int {
	n := copy(p, q.bytes[q.read:q.read+q.ready])
	q.read += n
	q.ready -= n
	return n
}

// nextReadableTime returns the time when data becomes readable.
func (q *segmentBuffer) nextReadableTime() int64 {
	switch {
	case q.ready > 0:
		return 0
	case q.passed < len(q.marks):
		return q.marks[q.passed].at
	}
	return never
}

// postpone reschedules all segments that are still in flight to arrive at the given time.
// It reports whether any segments were in flight.
func (q *segmentBuffer) postpone(now, at int64) bool {
	q.advance(now)
	late := q.marks[q.passed:]
	for i := range late {
		late[i].at = at
	}
	return len(late) > 0
}

// discardInFlight discards the segments still in flight and reports whether readable data
// remains.
func (q *segmentBuffer) discardInFlight(now int64) bool {
	left := q.advance(now)
	q.bytes, q.marks = q.bytes[:q.read+q.ready], q.marks[:q.passed]
	return left
}

// truncateLastSegment discards the second half of the last segment in flight. It returns
// false if no segment is in flight.
func (q *segmentBuffer) truncateLastSegment(now int64) bool {
	q.advance(now)
	if q.passed == len(q.marks) {
		return false
	}
	last := &q.marks[len(q.marks)-1]
	cut := (last.size + 1) / 2
	last.size -= cut
	q.bytes = q.bytes[:len(q.bytes)-cut]
	return true
}
