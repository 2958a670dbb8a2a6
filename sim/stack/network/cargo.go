package network

import "sync"

// cargo holds the bytes of a stream. Pooled: an idle stream has none.
type cargo struct {
	bytes  []byte
	read   int // bytes before it are read
	ready  int // bytes from read on that have arrived
	marks  []mark
	passed int // marks before it have arrived
}

// mark is one segment: so many bytes, and when they arrive.
type mark struct {
	at   int64
	size int
}

// maxPooledBytes keeps a cargo that once was large out of the pool.
const maxPooledBytes = 64 << 10

var cargoPool = sync.Pool{New: func() any { return new(cargo) }}

func (q *cargo) recycle() {
	if cap(q.bytes) <= maxPooledBytes {
		*q = cargo{bytes: q.bytes[:0], marks: q.marks[:0]}
		cargoPool.Put(q)
	}
}

// append adds a segment. Both slices move down before they would grow, so that
// they stay as short as the backlog.
func (q *cargo) append(p []byte, at int64) {
	if len(q.bytes)+len(p) > cap(q.bytes) && q.read > len(q.bytes)/2 {
		q.bytes = q.bytes[:copy(q.bytes, q.bytes[q.read:])]
		q.read = 0
	}
	q.bytes = append(q.bytes, p...)
	if n := len(q.marks); n > q.passed && q.marks[n-1].at == at {
		q.marks[n-1].size += len(p) // behind a late one: they arrive together
		return
	}
	if len(q.marks) == cap(q.marks) && q.passed > len(q.marks)/2 {
		q.marks = q.marks[:copy(q.marks, q.marks[q.passed:])]
		q.passed = 0
	}
	q.marks = append(q.marks, mark{at, len(p)})
}

// land counts in what has arrived by now, and reports whether there is any.
func (q *cargo) land(now int64) bool {
	for q.passed < len(q.marks) && q.marks[q.passed].at <= now {
		q.ready += q.marks[q.passed].size
		q.passed++
	}
	return q.ready > 0
}

func (q *cargo) take(p []byte) int {
	n := copy(p, q.bytes[q.read:q.read+q.ready])
	q.read += n
	q.ready -= n
	return n
}

// next is when there will be something to take.
func (q *cargo) next() int64 {
	switch {
	case q.ready > 0:
		return 0
	case q.passed < len(q.marks):
		return q.marks[q.passed].at
	}
	return never
}

// postpone has all that has not arrived by now arrive at a later moment. It
// reports whether there was any.
func (q *cargo) postpone(now, at int64) bool {
	q.land(now)
	late := q.marks[q.passed:]
	for i := range late {
		late[i].at = at
	}
	return len(late) > 0
}

// lose forgets what has not arrived by now, and reports whether anything is
// left.
func (q *cargo) lose(now int64) bool {
	left := q.land(now)
	q.bytes, q.marks = q.bytes[:q.read+q.ready], q.marks[:q.passed]
	return left
}

// halve forgets the second half of the last segment that has not arrived by
// now. It reports whether there was one.
func (q *cargo) halve(now int64) bool {
	q.land(now)
	if q.passed == len(q.marks) {
		return false
	}
	last := &q.marks[len(q.marks)-1]
	cut := (last.size + 1) / 2
	last.size -= cut
	q.bytes = q.bytes[:len(q.bytes)-cut]
	return true
}
