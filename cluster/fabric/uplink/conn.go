package uplink

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/support/wakeup"
)

const (
	// maxQueuedBytes limits the messages that wait for nats.go. It does not read while it sends its
	// subscriptions after a reconnect, but the answers to barriers must still arrive.
	maxQueuedBytes = 16 << 20
	// subsPerBarrier keeps a burst of subscriptions from filling the routes between the core nodes. Their
	// peer heartbeats would wait behind it. After a reconnect, the subscriptions that a filter holds do not count,
	// because they never enter a route.
	subsPerBarrier = 1000
	// paceWait limits that wait, so that a core node that hangs cannot make a write time out.
	paceWait = time.Second
	// fullPaceWait replaces paceWait while the queue is full. It is about the CPU time that a core node needs for
	// subsPerBarrier subscriptions, according to the phase "costs" of "hawser bench scale".
	fullPaceWait = 12 * time.Millisecond
)

// A Conn is a client connection to NATS that can move between servers. It supports what nats.go
// needs: one reader, one writer, and deadlines that are set before the call.
type Conn struct {
	// Immutable after newConn.
	readable chan struct{}     // wakes Read; capacity 1, never closed
	onData   func(core string) // called when the current leg has been opened or has received data
	onClose  func(*Conn)
	legs     sync.WaitGroup // tracks the goroutines of the legs

	readDeadline, writeDeadline atomic.Pointer[time.Time]

	// writeMu is held by Write, and by a move while it holds the writes of nats.go.
	writeMu sync.Mutex
	partial []byte            // the start of an incomplete operation; guarded by writeMu
	connect []byte            // the CONNECT operation; guarded by writeMu
	plain   map[string]string // the arguments of each SUB operation by its ID; guarded by writeMu
	grouped map[string]string // the same for the members of queue groups; guarded by writeMu
	changed map[string]bool   // the IDs that changed since a move began, or nil; guarded by writeMu
	unpaced int               // subscriptions since the last barrier; guarded by writeMu

	mu      sync.Mutex
	room    sync.Cond    // signaled when queue shrinks or err is set
	queue   bytes.Buffer // guarded by mu
	err     error        // why the Conn has ended; guarded by mu
	current *leg         // written with both locks held
	next    *leg         // the new leg during a move; guarded by mu
	overlap *overlap     // set during steps 2 to 4 of a move; guarded by mu
}

var _ net.Conn = (*Conn)(nil)

func newConn(first *leg, onData func(core string), onClose func(*Conn)) *Conn {
	c := &Conn{
		readable: make(chan struct{}, 1),
		onData:   onData,
		onClose:  onClose,
		plain:    make(map[string]string),
		grouped:  make(map[string]string),
		current:  first,
	}
	c.room.L = &c.mu
	c.onData(first.core)
	c.start(first)
	return c
}

// start starts the goroutine of a leg.
func (c *Conn) start(l *leg) {
	c.legs.Go(func() {
		defer close(l.done)
		err := l.readLoop(func(data []byte) (int, error) { return c.receive(l, data) })
		l.abort()
		c.mu.Lock()
		defer c.mu.Unlock()
		if l == c.current {
			c.failLocked(err)
		}
	})
}

// receive handles the complete operations in data, and returns their size.
func (c *Conn) receive(l *leg, data []byte) (used int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && l == c.current && c.queue.Len() >= maxQueuedBytes {
		c.room.Wait()
	}
	if l == c.current && len(data) > 0 {
		c.onData(l.core)
	}
	defer wakeup.Send(c.readable)
	for c.err == nil {
		o, err := cutOperation(data[used:])
		if o.raw == nil {
			return used, err
		}
		used += len(o.raw)
		subject, sid := o.address()
		isMoving := l.mode != delivering || c.overlap != nil
		switch {
		case o.isMessage() && string(sid) == ownSID:
			l.recordAnswer(subject, o.payload)
		case o.isMessage() && isMoving:
			c.receiveInMove(l, sid, o.raw)
		case l == c.current:
			c.queue.Write(o.raw)
		case o.is("-ERR"):
			return used, fmt.Errorf("uplink: the NATS server on %s responded with %s", l.core, o.args)
		}
	}
	return used, c.err
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	var timeout <-chan time.Time
	for {
		c.mu.Lock()
		n, _ := c.queue.Read(p) // fails only if the queue is empty
		if c.queue.Len() == 0 && c.queue.Cap() > maxIdleBytes {
			c.queue = bytes.Buffer{}
		}
		err := c.err
		c.room.Broadcast()
		c.mu.Unlock()
		switch {
		case n > 0:
			return n, nil
		case err != nil:
			return 0, err
		}
		if deadline := load(&c.readDeadline); timeout == nil && !deadline.IsZero() {
			timeout = time.After(time.Until(deadline))
		}
		select {
		case <-c.readable:
		case <-timeout:
			return 0, os.ErrDeadlineExceeded
		}
	}
}

// maxIdleBytes is the largest buffer that an empty queue keeps.
const maxIdleBytes = 256 << 10

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	data, deadline := p, load(&c.writeDeadline)
	if len(c.partial) > 0 {
		data = append(c.partial, p...)
	}
	sent, end, onlySubs := 0, 0, true
	for {
		o, err := cutOperation(data[end:])
		if err != nil {
			return 0, err
		}
		if o.raw == nil {
			break
		}
		end, onlySubs = end+len(o.raw), onlySubs && o.is("SUB")
		c.record(o)
		if c.unpaced < subsPerBarrier {
			continue
		}
		if err := c.current.write(data[sent:end], deadline); err != nil {
			return 0, err
		}
		sent, c.unpaced = end, 0
		_ = c.current.passWithin(context.Background(), c.paceLimit()) // if the leg has failed, so does the next write
	}
	// After a reconnect, nats.go writes each subscription separately.
	if !onlySubs || !c.current.writeSoon(data[sent:end]) {
		if err := c.current.write(data[sent:end], deadline); err != nil {
			return 0, err
		}
	}
	c.partial = slices.Clone(data[end:])
	return len(p), nil
}

// paceLimit returns how long a batch of subscriptions waits for its barrier. While the queue is full, the answers
// cannot arrive. Long waits would then make the server close the connection as a slow consumer, and nats.go would
// start again with the first subscription.
func (c *Conn) paceLimit() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queue.Len() >= maxQueuedBytes {
		return fullPaceWait
	}
	return paceWait
}

// record remembers what a new leg must repeat. The caller must hold writeMu. An UNSUB with a message
// limit counts as immediate, because only the fabric's best-effort sampling of cache channels uses such limits.
func (c *Conn) record(o operation) {
	var sid string
	switch {
	case o.is("CONNECT"):
		c.connect = slices.Clone(o.raw)
		return
	case o.is("SUB"):
		id, isQueued := o.subscription()
		args, table := string(o.args), c.plain
		if isQueued {
			table = c.grouped
		}
		sid = args[len(args)-len(id):]
		table[sid] = args
		if !o.isFilteredBy(c.current.filtered) {
			c.unpaced++
		}
	case o.is("UNSUB"):
		id, _, _ := bytes.Cut(o.args, []byte{' '})
		sid = string(id)
		delete(c.plain, sid)
		delete(c.grouped, sid)
	default:
		return
	}
	if c.changed != nil {
		c.changed[sid] = true
	}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.fail(net.ErrClosed)
	c.legs.Wait()
	c.onClose(c)
	return nil
}

// fail ends the Conn, so that nats.go reconnects. It does not block.
func (c *Conn) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failLocked(err)
}

func (c *Conn) failLocked(err error) {
	if c.err != nil {
		return
	}
	c.err = err
	c.current.abort()
	if c.next != nil {
		c.next.abort()
	}
	c.room.Broadcast()
	wakeup.Send(c.readable)
}

// core returns the node whose server the Conn uses, or "" if the Conn has ended.
func (c *Conn) core() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return ""
	}
	return c.current.core
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.socket().LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.socket().RemoteAddr() }

func (c *Conn) socket() net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current.socket
}

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	c.readDeadline.Store(&t)
	c.writeDeadline.Store(&t)
	return nil
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error {
	c.readDeadline.Store(&t)
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	c.writeDeadline.Store(&t)
	return nil
}

func load(deadline *atomic.Pointer[time.Time]) time.Time {
	if t := deadline.Load(); t != nil {
		return *t
	}
	return time.Time{}
}
