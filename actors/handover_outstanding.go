package actors

import (
	"slices"
	"sync"

	"hawser/actors/session"
)

// outstanding records the effects of a shard's connections whose results have not arrived. A
// handover needs them to answer or repeat unfinished commands. They are stored outside Conn, so
// that an idle connection needs no memory for them.
type outstanding struct {
	mu     sync.Mutex
	byConn map[*Conn]effectList // guarded by mu; nil after a surge has ended
	peak   int                  // guarded by mu; the highest len(byConn) since the map was created
}

// effectList is a non-empty list that needs no allocation for a single effect.
type effectList struct {
	first session.Effect
	rest  []session.Effect
}

// maxIdleOutstanding is the largest table that is kept while it is empty.
const maxIdleOutstanding = 64

// forget discards the effects of a connection that has ended.
func (o *outstanding) forget(c *Conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.removeConn(c)
}

// track records an effect if it has a result, and must be called before the effect is performed.
func (o *outstanding) track(c *Conn, effect session.Effect) {
	if effect.Awaits() == (session.Result{}) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byConn == nil {
		o.byConn = make(map[*Conn]effectList)
	}
	list := o.byConn[c]
	if list.first == nil {
		list.first = effect
	} else {
		list.rest = append(list.rest, effect)
	}
	o.byConn[c] = list
	o.peak = max(o.peak, len(o.byConn))
}

// complete removes the effect that waits for the given result, if any.
func (o *outstanding) complete(c *Conn, result session.Result) {
	if result != (session.Result{}) {
		o.remove(c, func(e session.Effect) bool { return e.Awaits() == result })
	}
}

// cancelAcquire removes the Acquire effect of a channel. If the channel is released before the
// broker has responded, no Acquired event follows.
func (o *outstanding) cancelAcquire(c *Conn, channel string) {
	o.remove(c, func(e session.Effect) bool {
		a, ok := e.(session.Acquire)
		return ok && a.Channel == channel
	})
}

// remove removes c's oldest effect that matches. Results usually arrive in order, so the search is
// short.
func (o *outstanding) remove(c *Conn, isMatch func(session.Effect) bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	list := o.byConn[c]
	i := 0
	switch {
	case list.first == nil:
		return
	case !isMatch(list.first):
		if i = slices.IndexFunc(list.rest, isMatch); i < 0 {
			return
		}
	case len(list.rest) == 0:
		o.removeConn(c)
		return
	default:
		list.first = list.rest[0]
	}
	copy(list.rest[1:], list.rest[:i])
	list.rest[0] = nil
	list.rest = list.rest[1:]
	o.byConn[c] = list
}

// removeConn discards c's effects. The caller must hold o.mu.
func (o *outstanding) removeConn(c *Conn) {
	if delete(o.byConn, c); len(o.byConn) == 0 && o.peak > maxIdleOutstanding {
		o.byConn, o.peak = nil, 0 // a map does not shrink
	}
}

// contains reports whether one of c's effects matches.
func (o *outstanding) contains(c *Conn, isMatch func(session.Effect) bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	list := o.byConn[c]
	return isMatch(list.first) || slices.ContainsFunc(list.rest, isMatch)
}

// list returns c's effects, oldest first.
func (o *outstanding) list(c *Conn) []session.Effect {
	o.mu.Lock()
	defer o.mu.Unlock()
	list, ok := o.byConn[c]
	if !ok {
		return nil
	}
	return append([]session.Effect{list.first}, list.rest...)
}
