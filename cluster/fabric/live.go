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

// Timings and limits of live channels.
const (
	liveTick   = time.Second            // how often the lists of due checks are looked at
	checkYoung = time.Second            // the first check: the interest may not have reached all servers yet
	checkQuiet = 30 * time.Second       // of a channel without messages
	checkGrace = 250 * time.Millisecond // what a check saw may be on its way
	healRetry  = time.Second            // after a stream that could not be read
	healShort  = 5                      // reads that end too early, before it is a loss
	askEmpty   = 5                      // answers without an end, before the channel is empty
	freshFor   = time.Minute            // two checks: see chain.judge

	// maxLaneHeld bounds what all channels of a lane hold together.
	maxLaneHeld = 32 << 20
)

// live has the channels with history of one lane. It belongs to the lane's
// dispatchLoop; other goroutines post.
type live struct {
	// Immutable after newLive.
	lane     *bus.Lane
	reader   *history.Reader
	receiver Receiver
	count    *liveCount           // shared by all lanes
	drops    func(*nats.Msg) bool // tests lose live messages with it; nil: none

	// Owned by dispatchLoop.
	channels     map[string]*channel // by live subject
	held         int                 // bytes, of all channels
	now          time.Time           // of the last tick
	young, quiet []dueCheck          // oldest first
	second       time.Time           // when all are checked once more; zero: not
}

// liveCount counts for all lanes.
type liveCount struct {
	heals, healed, lost, heldDropped, known, checks atomic.Uint64
}

// channel is one channel with history that has a listener here.
type channel struct {
	// Immutable after track.
	subject, stored string // of the live messages, and in the stream
	tenant, name    string
	stream          *history.Stream
	live            *live

	// Owned by dispatchLoop.
	state    channelState
	chain    chain
	epoch    string
	joins    []func(*clientv1.Position, *status.Error) // wait for the first position
	held     heldQueue                                 // while state is not live
	request  uint32                                    // question under way; answers to older ones are ignored
	askedIn  uint64                                    // Link.Breaks when it was asked
	told     bool                                      // a subscriber has a position
	checking bool                                      // a check is under way
	recheck  bool                                      // another is due: after it, or when state is live
	awaiting bool                                      // overdue will be called
	listed   bool                                      // in live.young or live.quiet
	wanted   uint64                                    // newest message that is known to be in the stream
	ahead    uint64                                    // furthest position that a client was recovered to
	shorts   int                                       // reads or looks in a row that did not go up to it
	stale    int                                       // new positions in a row that were behind the chain
	proven   time.Time                                 // when the chain was last compared with the stream
	provenIn uint64                                    // Link.Breaks then
}

// channelState is what a channel waits for. Only a live one delivers.
type channelState uint8

// The states.
const (
	stateIdle      channelState = iota // no position was asked for
	stateAsking                        // for the first position
	stateLive                          //
	stateHealing                       // for messages that are missing
	stateComparing                     // for the last message as the stream has it
	stateDoubt                         // for a look at the stream
	stateRebase                        // for a new position, after a loss
)

// dueCheck is a channel that is to be compared with its stream.
type dueCheck struct {
	channel *channel
	due     time.Time
}

func newLive(n *bus.Lane, r *history.Reader, receiver Receiver, count *liveCount) *live {
	return &live{lane: n, reader: r, receiver: receiver, count: count,
		channels: make(map[string]*channel), now: r.Now()}
}

// Track implements Followed.
func (c *channel) Track() { c.live.channels[c.subject] = c }

// Forget implements Followed.
func (c *channel) Forget() {
	l := c.live
	if l.channels[c.subject] != c {
		return
	}
	delete(l.channels, c.subject)
	l.drop(c)
	c.request++
	c.state = stateIdle
	l.refuse(c, status.ErrDown) // there are none, as an interest is kept while a subscriber waits
}

// join calls ready with the channel's position, once there is one. The
// channel's interest is live.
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

// position is how far the channel was delivered.
func (c *channel) position() *clientv1.Position {
	seq := c.chain.last
	if seq == 0 {
		seq = c.chain.through
	}
	return &clientv1.Position{Incarnation: c.epoch, Seq: seq}
}

// Receive implements Follower.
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

// receive judges a live message, or keeps it until the channel is live.
func (l *live) receive(c *channel, p *streams.Message) {
	if c.state != stateLive {
		l.hold(c, *p)
		return
	}
	l.judge(c, p)
}

// judge does with a message of a live channel what its chain says.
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

// fresh reports whether the chain was compared with the stream lately.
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

// hold keeps a message for later. What does not fit is dropped: the stream has it,
// and healing goes up to the newest.
func (l *live) hold(c *channel, p streams.Message) {
	if l.held+len(p.Data) <= maxLaneHeld && c.held.push(p) {
		l.held += len(p.Data)
		return
	}
	l.count.heldDropped.Add(1)
	c.wanted = max(c.wanted, p.Seq)
}

// drop empties what is held and returns it.
func (l *live) drop(c *channel) []streams.Message {
	l.held -= c.held.bytes
	return c.held.take()
}

// resume makes the channel live and goes on with what was held. The stream was
// read just now, so what it does not have up to through is gone.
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

// compare goes on when the stream has the last message as it is known here, or has
// removed it. While NATS was away its number may have been given out again.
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

// ask asks where the channel ends, for its first or a new position.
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

// next numbers a question; answers to earlier ones are ignored from now on.
func (c *channel) next() uint32 {
	c.request++
	c.askedIn = c.live.lane.Link.Breaks.Load()
	return c.request
}

// placed takes the position that ask asked for. Any replica answers it, also
// one that lags behind what this node has delivered: then it knows nothing of
// what was lost, and its position would send clients back.
func (l *live) placed(c *channel, a history.End, err *status.Error) {
	same := c.told && a.Epoch == c.epoch
	switch {
	case err != nil:
		l.notPlaced(c, err)
	case !same:
		l.place(c, a)
	case a.IsEmpty() && c.stale >= askEmpty:
		a.UpTo = c.chain.through // its messages were removed, mostly for their age
		l.place(c, a)
	case c.chain.isAhead(a):
		l.outdated(c)
	case a.Seq > 0 && a.Seq < c.chain.last: // as in checked
		l.welcome(c)
		l.rewound(c)
	default:
		l.place(c, a)
	}
}

// place has the channel go on at the stream's end.
func (l *live) place(c *channel, a history.End) {
	l.restart(c, a)
	l.welcome(c)
	if !c.listed {
		c.listed = true
		l.young = append(l.young, dueCheck{c, l.now.Add(checkYoung)})
	}
	l.resume(c)
}

// restart begins the chain anew at a, and reports a loss to subscribers that had
// another position.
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

// welcome calls the joins that wait with the channel's position.
func (l *live) welcome(c *channel) {
	joins := c.joins
	c.joins = nil
	for _, ready := range joins {
		ready(c.position(), nil)
	}
}

// outdated leaves the channel where it is after an answer that is behind it,
// and tries again: with a look at the stream, as it may have lost its end, and
// another read, which may succeed by now. It goes on for as long as the answers
// are behind, as nothing is known to be lost.
func (l *live) outdated(c *channel) {
	c.state = stateDoubt
	c.stale++
	l.welcome(c) // later ones get the same
	l.later(c, history.LastRetry, l.doubt)
}

// notPlaced refuses the joins that wait for a first position. A channel with a
// listener goes on asking.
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

// refuse ends the joins that wait, and gives up their holds.
func (l *live) refuse(c *channel, err *status.Error) {
	joins := c.joins
	c.joins = nil
	for _, ready := range joins {
		l.lane.Unsubscribe(c.subject)
		ready(nil, err)
	}
}

// later calls fn with the channel in d, if nothing else happens to it first.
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
