package client

import (
	"slices"
	"testing"
)

// drain runs all queued callbacks.
func drain(q *queue) {
	for {
		it, ok := q.pop()
		if !ok {
			return
		}
		it.run()
	}
}

// always returns a decide function that always returns the run callback.
func always(run func()) func() func() { return func() func() { return run } }

func TestQueueKeepsOrder(t *testing.T) {
	q := newQueue()
	var got []int
	next := 0
	for round := range 10 { // makes the ring buffer wrap around
		for range 7 + round {
			n := next
			q.push(always(func() { got = append(got, n) }))
			next++
		}
		drain(q)
	}
	if !slices.IsSorted(got) || len(got) != next {
		t.Errorf("got %v, want 0 to %d in order", got, next-1)
	}
	if !q.isEmpty() {
		t.Error("queue is not empty after draining")
	}
}

// TestQueueMergesChangesOnlyAtLimit verifies that a late handler sees every state change, and that
// a blocked handler cannot make the queue grow without a limit.
func TestQueueMergesChangesOnlyAtLimit(t *testing.T) {
	c, q := new(Client), newQueue()
	var got, want []int
	q.push(always(func() { got = append(got, 0) }))
	for n := 1; n <= 2*maxNotices; n++ {
		q.pushChange(always(c.addNotice(&c.stateNotices, func() { got = append(got, n) })))
	}
	drain(q)
	for n := range maxNotices {
		want = append(want, n)
	}
	if want = append(want, 2*maxNotices); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
