package ordered

import (
	"time"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/streams"
)

// A chain tracks a node's position in one channel. The node has received every message up
// to the sequence number c.last, and the channel does not contain any messages between
// c.last and c.through. A chain does not perform I/O. It classifies messages, and the
// caller acts on the result.
type chain struct {
	last     uint64 // sequence number of the newest known message, or 0
	lastTime string // timestamp of that message
	// through is a stream sequence number that is never less than c.last. The channel is
	// known to contain no messages between c.last and c.through.
	through uint64
	// start is the oldest position from which the node knows the channel's messages. The node cannot
	// detect messages that were removed from the stream before tracking began.
	start uint64
	// emptyUpTo is a sequence number up to which the stream retains no message of the channel after c.through. It
	// becomes c.through when a repair has proved that the stream has not removed any either.
	emptyUpTo uint64
	// first is history.End.First of the last lookup that found the channel empty. Its replica may be ahead of the leader.
	first uint64
}

// An action specifies how to handle a live message.
type action uint8

// Actions that can be taken for a live message.
const (
	actionDeliver action = iota // the message is the next in sequence
	actionDrop                  // the message is a duplicate
	actionRepair                // earlier messages may be missing
	actionProve                 // the message is the channel's first, unless the stream has removed earlier ones
	actionVerify                // the stream may have been replaced or rewound
)

// classify returns the action to take for a live message.
func (c *chain) classify(p *streams.Message) action {
	switch {
	case c.isReusedBy(p):
		return actionVerify
	case p.Seq <= c.last:
		return actionDrop
	case p.Seq <= c.through:
		return actionVerify // this message was not in the stream when the channel was verified
	case p.Prev == c.last && (p.Prev != 0 || p.Seq == c.through+1):
		return actionDeliver
	case p.Prev == c.last:
		return actionProve
	}
	// Prev is 0 if all earlier messages of the channel have been removed, usually because
	// they expired. This node may have missed one of the removed messages.
	return actionRepair
}

// isReusedBy reports whether a live message is newer than the last one, although its sequence number is not.
func (c *chain) isReusedBy(p *streams.Message) bool {
	return p.Seq <= c.last && isLater(p.Time, c.lastTime)
}

// advance records the delivery of a message.
func (c *chain) advance(seq uint64, time string) {
	c.last, c.lastTime = seq, time
	c.through = max(c.through, seq)
}

// resumePoint returns the sequence number where reading should resume. If a message is expected
// at that position, it also returns the message's timestamp.
func (c *chain) resumePoint() (seq uint64, time string) {
	if c.last == 0 {
		return c.through, ""
	}
	return c.last, c.lastTime
}

// isEnd reports whether seq is known to be the end of the channel. As long as the message
// with sequence number c.last is still in the stream, no later message can have been
// removed. If the channel is empty, however, messages may have been removed before this
// node began to track it.
func (c *chain) isEnd(seq uint64) bool { return seq >= max(c.last, c.start) && seq <= c.through }

// isAhead reports whether this node's position is ahead of the stream replica that sent the
// given response. If the response does not include the replica's position, the replica is
// assumed to be behind.
func (c *chain) isAhead(a history.End) bool {
	return max(a.Seq, a.UpTo) < c.through
}

// isLater reports whether timestamp a is later than timestamp b. It returns false if either
// timestamp cannot be parsed.
func isLater(a, b string) bool {
	if a == b {
		return false
	}
	ta, errA := time.Parse(time.RFC3339Nano, a)
	tb, errB := time.Parse(time.RFC3339Nano, b)
	return errA == nil && errB == nil && ta.After(tb)
}

// Limits on each channel's message buffer during a gap repair. Messages that do not fit are
// not lost, but they have to be read from the stream.
const (
	maxHeldMessages = 1024
	maxHeldBytes    = 1 << 20
)

// A heldQueue buffers live messages until all earlier messages have been delivered.
type heldQueue struct {
	list  []streams.Message
	bytes int
}

// push appends p to the queue. It returns false if the queue is full.
func (q *heldQueue) push(p streams.Message) bool {
	if len(q.list) >= maxHeldMessages || q.bytes+len(p.Data) > maxHeldBytes {
		return false
	}
	q.list = append(q.list, p)
	q.bytes += len(p.Data)
	return true
}

// takeAll removes and returns all messages.
func (q *heldQueue) takeAll() []streams.Message {
	list := q.list
	*q = heldQueue{}
	return list
}
