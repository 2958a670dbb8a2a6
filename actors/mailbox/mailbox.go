package mailbox

import (
	"runtime"
	"sync/atomic"
)

// Throughput is the number of events that a mailbox handles before it yields to other goroutines. It is
// the same as protoactor's default.
const Throughput = 300

// envelope holds one queued event. It takes 24 bytes if E is an interface type.
type envelope[E any] struct {
	next  *envelope[E]
	event E
}

// stack is a lock-free stack of events.
type stack[E any] struct{ top atomic.Pointer[envelope[E]] }

func (s *stack[E]) push(e E) {
	l := &envelope[E]{event: e}
	for {
		l.next = s.top.Load()
		if s.top.CompareAndSwap(l.next, l) {
			return
		}
	}
}

func (s *stack[E]) isEmpty() bool { return s.top.Load() == nil }

// popAll empties the stack and returns its events as a list, oldest first.
func (s *stack[E]) popAll() (oldest *envelope[E]) {
	for l := s.top.Swap(nil); l != nil; {
		next := l.next
		l.next, oldest = oldest, l
		l = next
	}
	return oldest
}

// Actor processes the events of a Mailbox.
type Actor[E any] interface {
	// Handle processes one event. It must not block.
	Handle(e E)
	// Fail is called if Handle panics while processing e. Fail must stop the actor, and may
	// call PanicStack to locate the panic. The rest of the current batch of events is
	// discarded.
	Fail(reason any, e E)
}

// Mailbox is an actor's event queue, designed to be embedded in the actor's struct. It runs
// the actor on the sender's goroutine. If the actor is already running, the sender enqueues
// its event and returns. The actor must therefore never block.
//
// The queue is unbounded, so senders must limit how many events they post.
type Mailbox[E any] struct {
	inbox   stack[E]
	batch   *envelope[E] // events removed from m.inbox but not yet handled; owned by the goroutine that is running the actor
	running atomic.Bool
}

// Post sends an event to the actor. If the actor is idle, which is the common case, Post
// handles the event immediately without allocating. Otherwise it adds the event to the end
// of the queue.
func (m *Mailbox[E]) Post(e E, actor Actor[E]) {
	if m.inbox.isEmpty() && m.running.CompareAndSwap(false, true) {
		m.run(e, true, actor)
		m.running.Store(false)
	} else {
		m.inbox.push(e)
	}
	// Check the inbox again, because an event may have arrived after the run method found
	// the inbox empty but before the running flag was cleared.
	for !m.inbox.isEmpty() && m.running.CompareAndSwap(false, true) {
		var none E
		m.run(none, false, actor)
		m.running.Store(false)
	}
}

// run handles all queued events. If hasFirst is true, it handles the event in the first
// argument before the queued events.
func (m *Mailbox[E]) run(first E, hasFirst bool, actor Actor[E]) {
	current := first
	defer func() {
		if reason := recover(); reason != nil {
			m.batch = nil
			actor.Fail(reason, current)
		}
	}()
	if hasFirst {
		actor.Handle(first)
	}
	for i := 1; ; i++ {
		if i%Throughput == 0 {
			runtime.Gosched()
		}
		if m.batch == nil {
			if m.batch = m.inbox.popAll(); m.batch == nil {
				return
			}
		}
		current = m.batch.event
		m.batch = m.batch.next
		actor.Handle(current)
	}
}
