package fair

// Turns is a round-robin order. Each member embeds its own Turn, so no method allocates.
type Turns[T any] struct{ first, last *Turn[T] }

// Turn is a member's place in one Turns.
type Turn[T any] struct {
	Member     T
	prev, next *Turn[T]
	listed     bool
}

// IsEmpty reports whether no member is waiting.
func (ts *Turns[T]) IsEmpty() bool { return ts.first == nil }

// All yields the members in the order of their turns. The loop may remove the current member.
func (ts *Turns[T]) All(yield func(T) bool) {
	for t := ts.first; t != nil; {
		next := t.next
		if !yield(t.Member) {
			return
		}
		t = next
	}
}

// SetWaiting adds t at the back or removes it. A member that is already waiting keeps its place.
func (ts *Turns[T]) SetWaiting(t *Turn[T], waiting bool) {
	switch {
	case waiting && !t.listed:
		ts.insert(t, ts.last, nil)
	case !waiting && t.listed:
		ts.remove(t)
	}
}

// MoveToBack ends a member's turn. It does nothing if the member is not waiting.
func (ts *Turns[T]) MoveToBack(t *Turn[T]) {
	if t.listed {
		ts.remove(t)
		ts.insert(t, ts.last, nil)
	}
}

// MoveToFront gives a member the next turn. It does nothing if the member is not waiting.
func (ts *Turns[T]) MoveToFront(t *Turn[T]) {
	if t.listed {
		ts.remove(t)
		ts.insert(t, nil, ts.first)
	}
}

func (ts *Turns[T]) insert(t, prev, next *Turn[T]) {
	ts.link(prev, t)
	ts.link(t, next)
	t.listed = true
}

func (ts *Turns[T]) remove(t *Turn[T]) {
	ts.link(t.prev, t.next)
	t.prev, t.next, t.listed = nil, nil, false
}

// link makes b follow a. A nil argument stands for an end of the order.
func (ts *Turns[T]) link(a, b *Turn[T]) {
	if a == nil {
		ts.first = b
	} else {
		a.next = b
	}
	if b == nil {
		ts.last = a
	} else {
		b.prev = a
	}
}
