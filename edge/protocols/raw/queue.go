package raw

import (
	"context"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
)

const (
	// The node stops reading from a client when its queue reaches one of these limits.
	maxWaiting      = 64
	maxWaitingBytes = 256 << 10
	// maxExcessBytes limits what a full queue still accepts from data that has already been read.
	// Decompression can make that data a thousand times larger.
	maxExcessBytes = 4 << 20
	// messageOverhead is the approximate memory that a waiting message uses besides its payload, in bytes.
	messageOverhead = 32
	// lingerTime is how long the messages of a closed connection are still offered to the backend.
	lingerTime = 30 * time.Second
)

type message struct {
	payload string
	isText  bool
}

func (m message) cost() int { return len(m.payload) + messageOverhead }

// queue holds the messages of a connection that the backend has not handled yet.
type queue struct {
	// Immutable after start.
	service *Service
	conn    ports.RawConn
	link    *link
	ctx     context.Context
	cancel  context.CancelFunc

	// Guarded by link.mu.
	messages    []message
	bytes       int
	excessBytes int // added since the queue became full
	isFull      bool
	isCalling   bool
	isFailing   bool            // a call for the first message has failed
	isStopped   bool            // messages have been discarded, so no later one may be sent
	sender      ports.RawSender // kept for the time after the session has ended
	user        string          // named by the backend; sender lacks it if the session had already ended
	// The response to the first message has named the user, so a repeated call omits the user.
	isSigningIn bool
	linger      *time.Timer     // set when the session ends
	farewell    *ports.Farewell // replaces the dialect's close frame
}

// Receive implements ports.RawDialect.
func (d *dialect) Receive(c ports.RawConn, text bool, payload []byte) {
	if reply, isListed := linkOf(c).settings.Load().AutoReplies[string(payload)]; isListed {
		d.autoReplies.Add(1)
		c.Answer(len(payload), reply)
		return
	}
	l := lock(c)
	if l.queue == nil {
		l.queue = new(queue)
	}
	l.queue.start(d.Service, c, l)
	isAdded := l.queue.push(message{string(payload), text})
	l.mu.Unlock()
	if !isAdded {
		d.discarded.Add(1)
		c.Kick(cause.RateLimited, 0)
	}
}

// IsFull implements ports.RawDialect.
func (*dialect) IsFull(c ports.RawConn) bool {
	l := lock(c)
	defer l.mu.Unlock()
	return l.queue != nil && l.queue.isFull
}

// IsCalling implements ports.RawDialect.
func (*dialect) IsCalling(c ports.RawConn) bool {
	l := lock(c)
	defer l.mu.Unlock()
	return l.queue != nil && l.queue.isCalling
}

// Waiting implements ports.RawDialect.
func (*dialect) Waiting(c ports.RawConn) (hasMessages, isFailing bool) {
	l := lock(c)
	defer l.mu.Unlock()
	if l.queue == nil {
		return false, false
	}
	return len(l.queue.messages) > 0, l.queue.isFailing
}

// Review implements ports.RawDialect. It closes the connection if its path is no longer of the same kind.
func (d *dialect) Review(c ports.RawConn) {
	if p := d.paths.Load().Find(d.Path(c)); p.Protocol == d.protocol {
		linkOf(c).settings.Store(p)
	} else {
		c.Close(cause.Shutdown)
	}
	l := lock(c)
	defer l.mu.Unlock()
	if l.queue != nil {
		l.queue.start(d.Service, c, l)
	}
}

// Ending implements ports.RawDialect.
func (d *dialect) Ending(c ports.RawConn) {
	l := lock(c)
	defer l.mu.Unlock()
	q := l.queue
	if q == nil || q.isStopped || q.linger != nil {
		return
	}
	q.start(d.Service, c, l)
	d.ended.Add(1)
	q.sender, q.linger = c.Sender(), time.AfterFunc(lingerTime, q.cancel)
	if !q.account(0, 0) { // no connection limit bounds the queues of closed connections
		q.cancel()
	}
}

// The caller of the following methods must hold link.mu.

// start starts the queue's goroutine, unless it has been started before.
func (q *queue) start(s *Service, c ports.RawConn, l *link) {
	if q.service != nil {
		return
	}
	q.service, q.conn, q.link = s, c, l
	q.ctx, q.cancel = context.WithCancel(s.ctx)
	for _, m := range q.messages {
		q.account(1, m.cost())
	}
	s.spawn(q.run)
}

func (q *queue) push(m message) bool {
	if q.isFull {
		q.excessBytes += m.cost()
	}
	if q.isStopped || q.excessBytes > maxExcessBytes {
		return false
	}
	q.messages = append(q.messages, m)
	q.account(1, m.cost())
	return true
}

// pop removes the first message. An empty queue is detached from its link.
func (q *queue) pop() {
	cost := q.messages[0].cost()
	q.messages[0] = message{}
	q.messages, q.isCalling, q.isFailing, q.isSigningIn = q.messages[1:], false, false, false
	q.account(-1, -cost)
	if len(q.messages) == 0 && q.farewell == nil && q.excessBytes <= maxExcessBytes {
		q.link.queue = nil
	}
}

// discard drops the waiting messages and all later ones.
func (q *queue) discard() {
	n := len(q.messages)
	q.messages, q.isStopped, q.isCalling = nil, true, false
	q.service.countDiscarded(q.conn.Tenant(), n)
	q.account(-n, -q.bytes)
}

// account records a change of the queue's size, and pauses or resumes reading. It reports whether
// the tenant is within its share. An empty queue is never full, so every connection makes progress.
func (q *queue) account(messages, bytes int) (isWithinShare bool) {
	q.bytes += bytes
	isWithinShare = q.service.charge(q.conn.Tenant(), messages, bytes)
	wasFull := q.isFull
	isAtLimit := len(q.messages) >= maxWaiting || q.bytes >= maxWaitingBytes || !isWithinShare
	q.isFull = q.linger == nil && len(q.messages) > 0 && isAtLimit
	switch {
	case q.isFull && !wasFull:
		q.service.paused.Add(1)
	case wasFull && !q.isFull:
		if q.excessBytes <= maxExcessBytes { // an overflow is permanent
			q.excessBytes = 0
		}
		q.service.paused.Add(-1)
		q.conn.ResumeReading()
	}
	return isWithinShare
}
