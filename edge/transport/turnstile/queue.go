package turnstile

import (
	"cmp"
	"slices"
	"time"
)

// A waiter is a client that waits for its turn.
type waiter struct {
	Client
	since time.Time
}

// A line holds the waiters that have the same Client.Line, oldest first. It is never empty.
type line struct {
	name    string
	waiters []waiter
}

// A queue holds the waiting clients. Its lines take turns.
type queue struct {
	lines  []*line // the first line has the next turn
	byName map[string]*line
	len    int
}

func (q *queue) push(w waiter) {
	l := q.byName[w.Line]
	if l == nil {
		l = &line{name: w.Line}
		q.lines, q.byName[l.name] = append(q.lines, l), l
	}
	l.waiters = append(l.waiters, w)
	q.len++
}

// next removes the oldest or the newest waiter of the line whose turn it is. The queue must not be empty.
func (q *queue) next(newest bool) waiter {
	l := q.lines[0]
	q.lines = append(q.lines[1:], l)
	return q.remove(l, newest)
}

// displace removes the oldest waiter of the longest line. The queue must not be empty.
func (q *queue) displace() waiter {
	return q.remove(slices.MaxFunc(q.lines, func(a, b *line) int { return cmp.Compare(len(a.waiters), len(b.waiters)) }), false)
}

// expire removes the waiters that arrived before the limit, but at most the given number from each line.
func (q *queue) expire(limit time.Time, most int) (expired []waiter) {
	for _, l := range slices.Clone(q.lines) {
		for n := 0; n < most && len(l.waiters) > 0 && l.waiters[0].since.Before(limit); n++ {
			expired = append(expired, q.remove(l, false))
		}
	}
	return expired
}

func (q *queue) remove(l *line, newest bool) (w waiter) {
	if last := len(l.waiters) - 1; newest {
		w, l.waiters[last] = l.waiters[last], waiter{}
		l.waiters = l.waiters[:last]
	} else {
		w, l.waiters[0] = l.waiters[0], waiter{}
		l.waiters = l.waiters[1:]
	}
	q.len--
	if len(l.waiters) == 0 {
		delete(q.byName, l.name)
		q.lines = slices.DeleteFunc(q.lines, func(other *line) bool { return other == l })
	}
	return w
}
