package fabric

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/trace"
)

// Timing and limits for tracking channels with history.
const (
	liveTick   = time.Second            // how often to look for checks that are due
	checkYoung = time.Second            // lets the subscription reach all servers
	checkQuiet = 30 * time.Second       // interval between checks of an idle channel
	checkGrace = 250 * time.Millisecond // time for a stored message to arrive live
	healRetry  = time.Second            // pause after a failed stream read
	healShort  = 5                      // incomplete reads before reporting a loss
	askEmpty   = 5                      // empty responses before the channel counts as empty
	freshFor   = time.Minute            // two idle checks; see chain.classify

	// maxLaneHeld limits the total bytes buffered by all channels of a lane.
	maxLaneHeld = 32 << 20
)

// A tracker delivers the messages of one lane's channels with history, and detects and
// repairs gaps in them. It is owned by the lane's dispatchLoop. Other goroutines must use
// Lane.Post.
type live struct {
	// Immutable after newTracker.
	lane     *bus.Lane
	reader   *history.Reader
	receiver Receiver
	count    *liveCount           // shared by all lanes
	drops    func(*nats.Msg) bool // test hook that drops live messages; may be nil

	// Owned by dispatchLoop.
	channels     map[string]*channel // keyed by live subject
	held         int                 // bytes buffered by all channels
	now          time.Time           // time of the last tick
	young, quiet []dueCheck          // oldest first
	second       time.Time           // when to check all channels again, or zero
}

// trackerCounters holds the counters that all trackers share.
type liveCount struct {
	heals, healed, lost, heldDropped, known, checks atomic.Uint64
}

// A channel holds the state of a channel with history that this node subscribes to.
type channel struct {
	// Immutable after Track.
	subject, stored string // live subject and stream subject
	tenant, name    string
	stream          *history.Stream
	live            *live

	// Owned by dispatchLoop.
	state    channelState
	chain    chain
	epoch    string
	joins    []func(*clientv1.Position, *status.Error) // subscribers waiting for a position
	held     heldQueue                                 // messages buffered while the channel is not live
	request  uint32                                    // number of the current request; older responses are ignored
	askedIn  uint64                                    // Link.Breaks when the request was sent
	told     bool                                      // a position has been given to subscribers
	checking bool                                      // a check is in progress
	recheck  bool                                      // a check has been postponed
	awaiting bool                                      // repairIfOverdue is scheduled
	listed   bool                                      // listed in firstChecks or idleChecks
	wanted   uint64                                    // newest sequence number known to be in the stream
	ahead    uint64                                    // highest position to which a client was recovered
	shorts   int                                       // consecutive reads or stream checks that ended too early
	stale    int                                       // consecutive position responses that were behind the chain
	proven   time.Time                                 // when the chain was last verified
	provenIn uint64                                    // Link.Breaks when the chain was last verified
}

// channelState is the state of a channel with history. Live messages are delivered only in
// stateLive, and are buffered in all other states.
type channelState uint8

// The channel states.
const (
	stateIdle      channelState = iota // no position has been requested
	stateAsking                        // waiting for the first position
	stateLive                          //
	stateHealing                       // reading missing messages
	stateComparing                     // comparing the last message with the stream
	stateDoubt                         // waiting for a stream check
	stateRebase                        // waiting for a new position after a loss
)

// A dueCheck schedules a comparison of a channel with its stream.
type dueCheck struct {
	channel *channel
	due     time.Time
}

func newLive(n *bus.Lane, r *history.Reader, receiver Receiver, count *liveCount) *live {
	return &live{lane: n, reader: r, receiver: receiver, count: count,
		channels: make(map[string]*channel), now: r.Now()}
}

// Track implements bus.HistoryChannel.
func (c *channel) Track() { c.live.channels[c.subject] = c }

// Untrack implements bus.HistoryChannel.
func (c *channel) Forget() {
	l := c.live
	if l.channels[c.subject] != c {
		return
	}
	delete(l.channels, c.subject)
	l.drop(c)
	c.request++
	c.state = stateIdle
	l.refuse(c, status.ErrDown) // normally a no-op, since waiting subscribers keep the interest alive
}

// awaitPosition calls ready with the channel's position as soon as it is known. The
// channel's interest must already be confirmed.
func (l *live) join(subject string, ready func(*clientv1.Position, *status.Error)) {
	c := l.channels[subject]
	switch {
	case c == nil:
		ready(nil, status.ErrDown)
	case c.state == stateIdle:
		c.joins = append(c.joins, ready)
		c.state = stateAsking
		l.ask(c)
	case c.state == stateAsking || c.state == stateRebase:
		c.joins = append(c.joins, ready)
	default:
		ready(c.position(), nil)
	}
}

// position returns the position up to which the channel has been delivered.
func (c *channel) position() *clientv1.Position {
	seq := c.chain.last
	if seq == 0 {
		seq = c.chain.through
	}
	return &clientv1.Position{Incarnation: c.epoch, Seq: seq}
}

// Receive implements bus.HistoryHandler.
func (l *live) Receive(m *nats.Msg) (taken, foreign bool) {
	c := l.channels[m.Subject]
	if c == nil || l.drops != nil && l.drops(m) {
		return false, false
	}
	p, ok := streams.ReadMessage(m)
	if !ok || streams.ServerHeader(m.Header, streams.HeaderStream) != c.stream.Name {
		return false, true
	}
	p.From, p.Tags = bus.ReadHeaders(m.Header, l.lane.Link.Log)
	p.Trace = bus.ReadTrace(m.Header)
	l.receive(c, &p)
	return true, false
}

// handleMessage processes a live message, or buffers it if the channel is not live.
func (l *live) receive(c *channel, p *streams.Message) {
	if c.state != stateLive {
		l.hold(c, *p)
		return
	}
	l.judge(c, p)
}

// applyMessage classifies a message on a live channel and takes the resulting action.
func (l *live) judge(c *channel, p *streams.Message) {
	switch c.chain.judge(p, c.fresh(l.now)) {
	case judgeDeliver:
		if c.provenIn != l.lane.Link.Breaks.Load() && c.chain.lastTime != "" {
			l.hold(c, *p)
			l.compare(c)
			return
		}
		l.deliver(c, p)
	case judgeDrop:
		l.count.known.Add(1)
	case judgeHeal:
		l.hold(c, *p)
		l.heal(c, cmp.Or(p.Prev, p.Seq))
	case judgeDoubt:
		l.hold(c, *p)
		l.doubt(c)
	}
}

// isFresh reports whether the chain was verified so recently that no later message can have
// expired.
func (c *channel) fresh(now time.Time) bool {
	limit := freshFor
	if age := c.stream.Class.MaxAge; age > 0 {
		limit = min(limit, age/2)
	}
	return now.Sub(c.proven) < limit
}

func (l *live) deliver(c *channel, p *streams.Message) {
	c.chain.advance(p.Seq, p.Time)
	c.proven = l.now
	parent, state := trace.Split(p.Trace)
	l.receiver.Deliver(c.tenant, &clientv1.Publication{Channel: c.name, Seq: p.Seq, Sender: p.From, Tags: p.Tags, Traceparent: parent, Tracestate: state, Data: p.Data})
}

// bufferMessage keeps a message for later delivery. If the buffer is full, the message is
// dropped and the repair is extended to read it from the stream.
func (l *live) hold(c *channel, p streams.Message) {
	if l.held+len(p.Data) <= maxLaneHeld && c.held.push(p) {
		l.held += len(p.Data)
		return
	}
	l.count.heldDropped.Add(1)
	c.wanted = max(c.wanted, p.Seq)
}

// takeBuffered removes and returns the channel's buffered messages.
func (l *live) drop(c *channel) []streams.Message {
	l.held -= c.held.bytes
	return c.held.take()
}

// resumeDelivery makes the channel live and processes its buffered messages. The stream has
// just been read, so a buffered message between chain.last and chain.through no longer
// exists and is discarded.
func (l *live) resume(c *channel) {
	c.state = stateLive
	c.proven, c.provenIn = l.now, c.askedIn
	held := l.drop(c)
	for i := range held {
		p := &held[i]
		switch {
		case c.state != stateLive:
			l.hold(c, *p)
		case p.Seq > c.chain.last && p.Seq <= c.chain.through:
			l.count.known.Add(1)
		default:
			l.judge(c, p)
		}
	}
	switch {
	case c.state != stateLive:
	case c.wanted > c.chain.last:
		l.healOn(c)
	case c.recheck:
		l.check(c)
	}
}

// verifyLastMessage compares the channel's last message with the stream, because its
// sequence number may have been reused while NATS was unreachable. Delivery resumes if the
// stream has the same message or has removed it.
func (l *live) compare(c *channel) {
	c.state = stateComparing
	request, last, time := c.next(), c.chain.last, c.chain.lastTime
	l.reader.Do(func() {
		l.reader.Compare(c.stream, c.stored, last, time, func(same bool, err *status.Error) {
			l.lane.Post(func() {
				switch {
				case c.request != request:
				case err != nil:
					l.later(c, healRetry, l.compare)
				case !same:
					l.rewound(c)
				default:
					l.resume(c)
				}
			})
		})
	})
}

// requestPosition requests the current end of the channel, either as its first position or
// after a loss.
func (l *live) ask(c *channel) {
	request := c.next()
	l.reader.Do(func() {
		l.reader.Last(c.stream, c.stored, func(a history.End, err *status.Error) {
			l.lane.Post(func() {
				if c.request == request {
					l.placed(c, a, err)
				}
			})
		})
	})
}

// nextRequest returns a new request number. Responses to earlier requests are ignored from
// now on.
func (c *channel) next() uint32 {
	c.request++
	c.askedIn = c.live.lane.Link.Breaks.Load()
	return c.request
}

// handlePosition processes the result of requestPosition. The response may come from a
// replica that lags behind this node. Such a position is rejected, because it would move
// clients backwards and would not cover the lost messages.
func (l *live) placed(c *channel, a history.End, err *status.Error) {
	same := c.told && a.Epoch == c.epoch
	switch {
	case err != nil:
		l.notPlaced(c, err)
	case !same:
		l.place(c, a)
	case a.IsEmpty() && c.stale >= askEmpty:
		a.UpTo = c.chain.through // all messages were removed, usually by expiry
		l.place(c, a)
	case c.chain.isAhead(a):
		l.outdated(c)
	case a.Seq > 0 && a.Seq < c.chain.last: // the stream was rewound; see handleCheck
		l.welcome(c)
		l.rewound(c)
	default:
		l.place(c, a)
	}
}

// startAt starts or restarts delivery at position a.
func (l *live) place(c *channel, a history.End) {
	l.restart(c, a)
	l.welcome(c)
	if !c.listed {
		c.listed = true
		l.young = append(l.young, dueCheck{c, l.now.Add(checkYoung)})
	}
	l.resume(c)
}

// resetChain restarts the chain at position a. If subscribers already had a position, it
// reports a loss.
func (l *live) restart(c *channel, a history.End) {
	if a.Epoch != c.epoch {
		c.ahead = 0
	}
	c.chain = chain{last: a.Seq, lastTime: a.Time, through: max(a.Seq, a.UpTo)}
	c.epoch, c.stale = a.Epoch, 0
	c.chain.begun = c.position().GetSeq()
	if c.told {
		l.count.lost.Add(1)
		l.receiver.Lost(c.tenant, c.name, c.position())
	}
	c.told = true
}

// notifyJoins gives the channel's position to the subscribers that are waiting for it.
func (l *live) welcome(c *channel) {
	joins := c.joins
	c.joins = nil
	for _, ready := range joins {
		ready(c.position(), nil)
	}
}

// retryStalePosition handles a position response that is behind the chain. The channel
// keeps its position, checks whether the stream was rewound, and tries the repair again.
// This repeats for as long as the responses are stale, because no loss has been
// established.
func (l *live) outdated(c *channel) {
	c.state = stateDoubt
	c.stale++
	l.welcome(c) // later subscribers get the same position
	l.later(c, history.LastRetry, l.doubt)
}

// handlePositionError fails the subscribers that are waiting for a position. If the channel
// has established subscribers, the request is retried.
func (l *live) notPlaced(c *channel, err *status.Error) {
	if c.told {
		l.refuse(c, err)
		l.later(c, healRetry, l.ask)
		return
	}
	l.drop(c)
	c.wanted = 0
	c.state = stateIdle
	l.refuse(c, err)
}

// failJoins fails the subscribers that are waiting for a position, and releases their
// references to the interest.
func (l *live) refuse(c *channel, err *status.Error) {
	joins := c.joins
	c.joins = nil
	for _, ready := range joins {
		l.lane.Unsubscribe(c.subject)
		ready(nil, err)
	}
}

// retryAfter calls fn after d, unless the channel has started another request in the
// meantime.
func (l *live) later(c *channel, d time.Duration, fn func(*channel)) {
	request := c.next()
	l.reader.Do(func() {
		l.reader.After(d, func() {
			l.lane.Post(func() {
				if c.request == request {
					fn(c)
				}
			})
		})
	})
}
