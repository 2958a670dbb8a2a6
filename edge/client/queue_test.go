package client

import (
	"slices"
	"sync"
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
	q := newQueue(100)
	var got []int
	next := 0
	for round := range 10 { // makes the ring buffer wrap around
		for range 7 + round {
			n := next
			q.push(always(func() { got = append(got, n) }), nil)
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

func TestQueueOverflowIsBackpressure(t *testing.T) {
	q := newQueue(2)
	var got []int
	for n := range 2 {
		q.push(always(func() { got = append(got, n) }), nil)
	}
	pushed := make(chan bool)
	go func() { pushed <- q.push(always(func() { got = append(got, 2) }), nil) }()
	for q.stalls.Load() == 0 { // wait until the third push blocks
		select {
		case <-pushed:
			t.Fatal("push into a full queue returned")
		default:
		}
	}
	it, _ := q.pop()
	it.run()
	if !<-pushed {
		t.Error("push was refused although there was room again")
	}
	drain(q)
	if want := []int{0, 1, 2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestQueueTwoPushers simulates the two sockets of a move. It verifies that room that one
// pusher does not use goes to the other, even if the first decides to push nothing.
func TestQueueTwoPushers(t *testing.T) {
	const each = 1000
	q := newQueue(1)
	var pushers sync.WaitGroup
	for range 2 {
		pushers.Go(func() {
			for n := range each {
				q.push(func() func() {
					if n%3 == 0 {
						return nil
					}
					return func() {}
				}, nil)
			}
		})
	}
	done := make(chan struct{})
	go func() { pushers.Wait(); close(done) }()
	for {
		select {
		case <-q.work:
			drain(q)
		case <-done:
			drain(q)
			return
		}
	}
}

func TestQueuePushEndsWithTheSocket(t *testing.T) {
	q := newQueue(1)
	q.push(always(func() {}), nil)
	cut := make(chan struct{})
	close(cut)
	if q.push(always(func() {}), cut) {
		t.Error("push into a full queue of a dead socket was taken")
	}
}

// TestQueueMergesChangesOnlyAtLimit verifies that a late handler sees every state change, and that
// a blocked handler cannot make the queue grow without a limit.
func TestQueueMergesChangesOnlyAtLimit(t *testing.T) {
	q := newQueue(1)
	var got, want []int
	say := func(n int) func() func() { return always(func() { got = append(got, n) }) }
	q.push(say(0), nil) // a full queue still accepts state changes
	for n := 1; n <= 2*maxChanges; n++ {
		q.pushChange(say(n))
	}
	drain(q)
	for n := range maxChanges {
		want = append(want, n)
	}
	if want = append(want, 2*maxChanges); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
