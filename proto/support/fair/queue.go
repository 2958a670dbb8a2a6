package fair

import "slices"

// Item is an element of a Queue. Its cost must not change while it is queued.
type Item interface{ Cost() int }

// Queue holds the items of each key in order, and serves the keys in round-robin order. It has no
// entry for a key without items. The caller limits its size by applying a Share to Held and Used.
//
// A slice of items that a method returns must not be modified, and is valid until the next change.
type Queue[K comparable, T Item] struct {
	lanes        map[K]*lane[K, T]
	turns        Turns[*lane[K, T]]
	spare        *lane[K, T] // the lane that was removed last, because most queues are empty again before their next item
	length, used int
}

// lane holds the items of one key.
type lane[K comparable, T Item] struct {
	key   K
	items []T
	held  int
	turn  Turn[*lane[K, T]]
}

// Len returns the number of items.
func (q *Queue[K, T]) Len() int { return q.length }

// Keys returns the number of keys that have items.
func (q *Queue[K, T]) Keys() int { return len(q.lanes) }

// Used returns the cost of all items.
func (q *Queue[K, T]) Used() int { return q.used }

// Held returns the cost of a key's items.
func (q *Queue[K, T]) Held(key K) int {
	if l := q.lanes[key]; l != nil {
		return l.held
	}
	return 0
}

// Push adds an item behind the key's other items. A key without items gets the last turn.
func (q *Queue[K, T]) Push(key K, item T) {
	l := q.lanes[key]
	if l == nil {
		if l, q.spare = q.spare, nil; l == nil {
			l = new(lane[K, T])
		}
		if q.lanes == nil {
			q.lanes = make(map[K]*lane[K, T])
		}
		l.key, l.turn.Member, q.lanes[key] = key, l, l
		q.turns.SetWaiting(&l.turn, true)
	}
	l.items = append(l.items, item)
	q.count(l, item, 1)
}

// All yields each key with its items, in round-robin order. A loop that changes the queue
// must end after the change.
func (q *Queue[K, T]) All(yield func(K, []T) bool) {
	for l := range q.turns.All {
		if !yield(l.key, l.items) {
			return
		}
	}
}

// Next returns the key whose turn it is, and its items. There are no items if the queue is empty.
func (q *Queue[K, T]) Next() (key K, items []T) {
	if t := q.turns.first; t != nil {
		return t.Member.key, t.Member.items
	}
	return key, nil
}

// Take removes and returns the key's item with index i, which must exist, and ends the key's turn.
func (q *Queue[K, T]) Take(key K, i int) T {
	l := q.lanes[key]
	item := l.items[i]
	copy(l.items[1:], l.items[:i])
	clear(l.items[:1])
	if len(l.items) == 1 {
		l.items = l.items[:0] // keeps the capacity for the next key
	} else {
		l.items = l.items[1:]
	}
	q.count(l, item, -1)
	q.turns.MoveToBack(&l.turn)
	q.removeIfEmpty(l)
	return item
}

// Delete removes the key's items for which del returns true. The key keeps its turn. A loop over
// All may continue after it has called Delete for the current key.
func (q *Queue[K, T]) Delete(key K, del func(T) bool) {
	l := q.lanes[key]
	if l == nil {
		return
	}
	l.items = slices.DeleteFunc(l.items, func(item T) bool {
		deleted := del(item)
		if deleted {
			q.count(l, item, -1)
		}
		return deleted
	})
	q.removeIfEmpty(l)
}

func (q *Queue[K, T]) count(l *lane[K, T], item T, sign int) {
	cost := sign * item.Cost()
	l.held, q.used, q.length = l.held+cost, q.used+cost, q.length+sign
}

func (q *Queue[K, T]) removeIfEmpty(l *lane[K, T]) {
	if len(l.items) == 0 {
		delete(q.lanes, l.key)
		q.turns.SetWaiting(&l.turn, false)
		q.spare = l
	}
}
