package mailbox

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// parcel is an event that identifies its sender and its sequence number.
type parcel struct{ sender, number int }

// orderActor checks that events are handled one at a time and in the order in which each
// sender posted them.
type orderActor struct {
	mailbox Mailbox[parcel]
	inside  atomic.Int32
	next    map[int]int
	wrong   int
	got     atomic.Int64
}

func (a *orderActor) Handle(p parcel) {
	if a.inside.Add(1) != 1 || a.next[p.sender] != p.number {
		a.wrong++
	}
	a.next[p.sender] = p.number + 1
	if p.number%64 == 0 {
		runtime.Gosched() // lets other senders find the actor running
	}
	a.inside.Add(-1)
	a.got.Add(1)
}

func (a *orderActor) Fail(reason any, _ parcel) { panic(reason) }

// TestMailboxLosesNothing verifies that every event has been handled by the time all
// senders return, even though most senders only enqueue their events.
func TestMailboxLosesNothing(t *testing.T) {
	const senders, each = 8, 20_000
	a := &orderActor{next: make(map[int]int)}
	var all sync.WaitGroup
	for s := range senders {
		all.Go(func() {
			for i := range each {
				a.mailbox.Post(parcel{sender: s, number: i}, a)
			}
		})
	}
	all.Wait()
	if got := a.got.Load(); got != senders*each || a.wrong != 0 {
		t.Errorf("handled %d, want %d; %d out of order or at once", got, senders*each, a.wrong)
	}
}

// TestMailboxFromInside verifies that an event that the actor sends to itself is handled
// after the events that are already queued.
func TestMailboxFromInside(t *testing.T) {
	var m Mailbox[parcel]
	var got []int
	var actor handler
	actor = func(p parcel) {
		n := p.number
		if n == 1 {
			m.Post(parcel{number: 3}, actor)
			m.Post(parcel{number: 4}, actor)
		}
		got = append(got, n)
	}
	m.Post(parcel{number: 1}, actor)
	m.Post(parcel{number: 5}, actor)
	if want := []int{1, 3, 4, 5}; !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// handler adapts a function to the Actor interface.
type handler func(parcel)

func (f handler) Handle(p parcel)           { f(p) }
func (f handler) Fail(reason any, _ parcel) { panic(reason) }

// TestMailboxIdleOwnsNothing verifies that the mailbox does not retain events after
// handling them.
func TestMailboxIdleOwnsNothing(t *testing.T) {
	var m Mailbox[parcel]
	for i := range 1000 {
		m.Post(parcel{number: i}, handler(func(parcel) {}))
	}
	if m.batch != nil || !m.inbox.isEmpty() {
		t.Error("an idle mailbox still has events")
	}
}
