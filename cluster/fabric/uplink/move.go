package uplink

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"hawser/proto/support/wakeup"
)

// These timeouts limit the two barriers during which a move holds the node's writes, because nats.go gives
// up on a write after 5s. The first is short, so that an overloaded node gives up while that is still harmless.
const newLegTimeout, oldLegTimeout = time.Second, 3500 * time.Millisecond

var (
	errNotLoggedIn = errors.New("uplink: the connection has not logged in yet")
	errOverflow    = errors.New("uplink: too many messages arrived during a move")
)

// A mode determines what happens to the messages of a leg.
type mode int

const (
	delivering mode = iota
	discarding      // the new leg in steps 1 and 2
	buffering       // the new leg in step 3
	abandoned       // a leg that is being closed
)

// An overlap holds the state of a move while messages arrive on both legs.
type overlap struct {
	old     *leg
	grouped map[string]string // see Conn.grouped
	seed    maphash.Seed
	// surplus is the number of copies of each message that the old leg has received and the new leg has not.
	surplus  map[uint64]int
	buffered [][]byte
	bytes    int // in buffered
}

// receiveInMove handles a message unless it can simply be delivered. The caller must hold mu.
func (c *Conn) receiveInMove(l *leg, sid, message []byte) {
	v := c.overlap
	if v == nil || l.mode == abandoned {
		return
	}
	if _, isQueued := v.grouped[string(sid)]; isQueued { // NATS sends such a message to only one leg
		c.queue.Write(message)
		return
	}
	switch hash := maphash.Bytes(v.seed, message); {
	case l == v.old:
		v.surplus[hash]++
		c.queue.Write(message)
	case l.mode == discarding:
		v.surplus[hash]--
	case l.mode == buffering:
		v.buffered = append(v.buffered, slices.Clone(message))
		v.bytes += len(message)
		if v.bytes > maxQueuedBytes {
			c.failLocked(errOverflow)
		}
	case v.surplus[hash] > 0:
		v.surplus[hash]--
	default:
		c.queue.Write(message)
	}
}

// move replaces the current leg with next, and takes ownership of next. After an error, the Conn either
// still works on its old leg or has ended. Only one move may run at a time. The function switched is
// called when next has become the current leg, before the old leg is closed.
func (c *Conn) move(ctx context.Context, next *leg, switched func()) error {
	old, err := c.beginMove(next)
	if err != nil {
		next.abort()
		return err
	}
	defer c.endMove(old, next)
	if err := c.subscribeAll(ctx, next); err != nil {
		return err
	}
	if err := c.switchLegs(ctx, old, next); err != nil {
		return err
	}
	switched()
	old.abort()
	if err := next.pass(ctx); err != nil {
		c.fail(err) // later messages could be duplicates
		return err
	}
	return nil
}

func (c *Conn) beginMove(next *leg) (old *leg, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	next.mode, c.next = discarding, next
	c.start(next)
	return c.current, nil
}

// endMove closes the leg that is no longer needed.
func (c *Conn) endMove(old, next *leg) {
	c.writeMu.Lock()
	c.changed = nil
	c.writeMu.Unlock()
	c.mu.Lock()
	unused := next
	if c.current == next {
		unused = old
	}
	unused.mode, c.next, c.overlap = abandoned, nil, nil
	c.mu.Unlock()
	unused.abort()
	<-unused.done
}

// subscribeAll logs in on the new leg, and repeats the subscriptions that are not in a queue group.
func (c *Conn) subscribeAll(ctx context.Context, next *leg) error {
	c.writeMu.Lock()
	connect, all := c.connect, slices.Collect(maps.Values(c.plain))
	c.changed = make(map[string]bool)
	c.writeMu.Unlock()
	if connect == nil {
		return errNotLoggedIn
	}
	if err := next.send(connect); err != nil {
		return err
	}
	for batch := range slices.Chunk(all, subsPerBarrier) {
		var data []byte
		for _, args := range batch {
			data = appendSub(data, args)
		}
		if err := next.send(data); err != nil {
			return err
		}
		if err := next.pass(ctx); err != nil {
			return err
		}
	}
	return nil
}

// switchLegs performs the steps of a move during which the node's writes are held.
func (c *Conn) switchLegs(ctx context.Context, old, next *leg) error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()

	var toNext, toOld []byte
	for sid := range c.changed {
		if args, exists := c.plain[sid]; exists {
			toNext = appendSub(toNext, args)
		} else {
			toNext = appendUnsub(toNext, sid)
		}
	}
	for sid, args := range c.grouped {
		toNext, toOld = appendSub(toNext, args), appendUnsub(toOld, sid)
	}
	c.mu.Lock()
	c.overlap = &overlap{
		old:     old,
		grouped: maps.Clone(c.grouped),
		seed:    maphash.MakeSeed(),
		surplus: make(map[uint64]int),
	}
	c.mu.Unlock()
	if err := next.send(toNext); err != nil {
		return err
	}
	if err := next.passWithin(ctx, newLegTimeout); err != nil {
		return err
	}

	c.mu.Lock()
	next.mode = buffering
	c.mu.Unlock()
	err := old.send(toOld)
	if err == nil {
		err = old.passWithin(ctx, oldLegTimeout)
	}
	if err != nil {
		c.fail(err) // the old leg has left its queue groups
		return err
	}
	return c.adopt(old, next)
}

// adopt makes next the current leg, and delivers its buffered messages. The caller must hold writeMu.
func (c *Conn) adopt(old, next *leg) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	old.mode, next.mode, c.current = abandoned, delivering, next
	for _, message := range c.overlap.buffered {
		c.receiveInMove(next, nil, message)
	}
	c.overlap.buffered = nil
	c.room.Broadcast()
	wakeup.Send(c.readable)
	return nil
}

func appendSub(data []byte, args string) []byte { return fmt.Appendf(data, "SUB %s\r\n", args) }

func appendUnsub(data []byte, sid string) []byte { return fmt.Appendf(data, "UNSUB %s\r\n", sid) }
