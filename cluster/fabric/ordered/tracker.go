package ordered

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
	"hawser/proto/support/backoff"
	"hawser/proto/trace"
)

// Timing and limits for tracking channels with history.
const (
	trackerTick = time.Second // how often to look for channels that are due to be checked
	// Wait before a channel's first check, so that its subscription reaches all servers.
	firstCheckDelay   = time.Second
	checkGrace        = 250 * time.Millisecond // how long to wait for a stored message to be delivered live
	minCheckGrace     = checkGrace / 10        // see graceFor
	repairRetry       = time.Second            // pause after an inconclusive stream read
	maxShortReads     = 5                      // incomplete reads allowed before explainShortRead looks for the cause
	maxEmptyResponses = 5                      // empty responses required before the channel is considered empty
	// How long a channel's verified position is trusted; twice idleCheckInterval.
	freshFor = time.Minute

	// maxLaneHeld limits the total bytes buffered by all channels of a lane.
	maxLaneHeld = 32 << 20
)

// readBackoff is the pause after a failed stream read.
var readBackoff = backoff.Policy{First: repairRetry, Max: 8 * time.Second}

// A tracker delivers the messages of the channels with history on one lane. It also detects
// and repairs gaps in those channels. It is owned by the lane's dispatchLoop. Other
// goroutines must use Lane.Post.
type tracker struct {
	// Immutable after newTracker.
	lane     *bus.Lane
	history  *history.History
	reader   *history.Reader
	receiver Receiver
	count    *Counters            // shared by all lanes
	drops    func(*nats.Msg) bool // test hook that drops live messages; may be nil

	moving atomic.Bool // a call to moveChannels has been posted

	// Owned by dispatchLoop.
	channels    map[string]*channel // keyed by live subject
	heldBytes   int                 // bytes buffered by all channels
	now         time.Time           // time of the last tick
	isUnchecked bool                // see Channels.SuspendChecks

	// Owned by dispatchLoop; see audit.go.
	auditOf         map[*history.Stream]*audit
	audits          []*audit // the values of auditOf, in a deterministic order
	digestThreshold int      // defaultDigestThreshold, except in tests and simulations
}

// A channel holds the state of one subscribed channel with history.
type channel struct {
	// Immutable after Track.
	subject, storedSubject string // NATS subjects for live delivery and for storage in the stream
	tenant, name           string
	tracker                *tracker

	// Owned by dispatchLoop.
	stream *history.Stream // changes when the tenant is registered or removed
	audit  *audit          // nil unless the channel is tracked
	place  int             // index in audit.channels
	state  channelState
	chain  chain
	epoch  string
	joins  []func(*clientv1.Position, *status.Error) // subscribers waiting for a position
	held   heldQueue                                 // messages buffered while the channel is not live
	// ID of the current request; responses to older requests are ignored.
	request         uint32
	key             history.DigestKey // 0 until the first digest
	breaksAtRequest uint64            // value of Link.Breaks when the request was sent
	hasPosition     bool              // true once subscribers have received a starting position
	checking        bool              // true while the channel is being compared with its stream
	recheck         bool              // true if a comparison with the stream has been postponed
	awaiting        bool              // true if a call to repairIfOverdue is scheduled
	isQueued        bool              // true if the channel is in audit.queued
	isInDoubt       bool              // true from the start of a check until a check has had a result
	failures        uint8             // consecutive failed reads
	retry           func(*channel)    // repeats the last of them; nil unless the channel is waiting to do so
	target          uint64            // newest sequence number known to be in the stream
	clientSeq       uint64            // highest position that a client reached through recovery
	shortReads      int               // consecutive reads that ended too early
	// Consecutive responses whose position was behind this node's position.
	stalePositions int
	throughAt      time.Time // when chain.through was last raised above chain.last
	verifiedAt     time.Time // when the channel's position was last verified
	breaksAtVerify uint64    // value of Link.Breaks when the channel's position was last verified
}

// channelState is the state of a channel with history. Live messages are delivered only in
// stateLive, and are buffered in all other states.
type channelState uint8

// The channel states.
const (
	stateIdle      channelState = iota // no position has been requested
	stateStarting                      // waiting for the first position
	stateLive                          //
	stateRepairing                     // reading missing messages
	stateComparing                     // comparing the last message or the first one with the stream
	stateVerifying                     // waiting for a stream check
	stateSkipping                      // waiting for a new position after messages were lost
)

func newTracker(n *bus.Lane, r *history.Reader, receiver Receiver, count *Counters) *tracker {
	return &tracker{
		lane:            n,
		reader:          r,
		receiver:        receiver,
		count:           count,
		channels:        make(map[string]*channel),
		now:             r.Now(),
		auditOf:         make(map[*history.Stream]*audit),
		digestThreshold: defaultDigestThreshold,
	}
}

// Track implements bus.HistoryChannel.
func (c *channel) Track() {
	c.stream = c.tracker.history.Of(c.stream, c.tenant) // moveChannels may have run since the channel was created
	if old := c.tracker.channels[c.subject]; old != nil {
		old.leaveAudit()
	}
	c.tracker.channels[c.subject] = c
	c.tracker.joinAudit(c)
}

// Untrack implements bus.HistoryChannel.
func (c *channel) Untrack() {
	l := c.tracker
	if l.channels[c.subject] != c {
		return
	}
	delete(l.channels, c.subject)
	c.leaveAudit()
	l.takeBuffered(c)
	c.request++
	c.state = stateIdle
	l.failJoins(c, status.ErrDown) // normally a no-op, because a channel with waiting subscribers stays tracked
}

// awaitPosition calls the ready callback with the channel's position as soon as the
// position is known. The server must already have confirmed the channel's NATS
// subscription.
func (l *tracker) awaitPosition(subject string, ready func(*clientv1.Position, *status.Error)) {
	c := l.channels[subject]
	switch {
	case c == nil:
		ready(nil, status.ErrDown)
	case c.state == stateIdle:
		c.joins = append(c.joins, ready)
		c.state = stateStarting
		l.requestPosition(c)
	case c.state == stateStarting || c.state == stateSkipping:
		c.joins = append(c.joins, ready)
	default:
		ready(c.position(), nil)
	}
}

// position returns the channel's current delivery position.
func (c *channel) position() *clientv1.Position {
	seq := c.chain.last
	if seq == 0 {
		seq = c.chain.through
	}
	return &clientv1.Position{Incarnation: c.stream.ChannelEpoch(c.epoch, c.name), Seq: seq}
}

// Receive implements bus.HistoryHandler.
func (l *tracker) Receive(m *nats.Msg) (taken, foreign bool) {
	c := l.channels[m.Subject]
	if c == nil {
		return false, false
	}
	if l.drops != nil && l.drops(m) {
		return false, false
	}
	p, ok := streams.ReadMessage(m)
	if from := streams.ServerHeader(m.Header, streams.HeaderStream); !ok || from != c.stream.Name {
		if history.IsMarker(m.Header, m.Data) { // a purge also covers the streams of earlier rules
			return false, false
		}
		if ok && from == c.stream.SharedName() {
			c.stream.SuspectLateWrite()
		}
		return false, true
	}
	history.ReadHeaders(m.Header, l.lane.Link.Log, &p)
	p.Trace = bus.ReadTrace(m.Header)
	l.handleMessage(c, &p)
	return true, false
}

// handleMessage processes a live message, or buffers it if the channel is not live.
func (l *tracker) handleMessage(c *channel, p *streams.Message) {
	if c.state != stateLive {
		l.bufferMessage(c, *p)
		return
	}
	l.applyMessage(c, p)
}

// applyMessage classifies a message on a live channel and takes the resulting action.
func (l *tracker) applyMessage(c *channel, p *streams.Message) {
	switch c.chain.classify(p) {
	case actionDeliver:
		if c.breaksAtVerify != l.lane.Link.Breaks.Load() && c.chain.lastTime != "" {
			l.bufferMessage(c, *p)
			l.verifyLastMessage(c)
			return
		}
		l.deliver(c, p)
	case actionDrop:
		l.count.Duplicates.Add(1)
	case actionRepair:
		l.bufferMessage(c, *p)
		l.fetchMissing(c, cmp.Or(p.Prev, p.Seq))
	case actionProve:
		l.bufferMessage(c, *p)
		l.proveFirst(c, p.Seq, 0)
	case actionVerify:
		l.bufferMessage(c, *p)
		l.verifyStream(c)
	}
}

// isFresh reports whether the channel's position was verified so recently that later
// messages cannot have expired yet.
func (c *channel) isFresh(now time.Time) bool {
	limit := freshFor
	if age := c.stream.Class().MaxAge(); age > 0 {
		limit = min(limit, age/2)
	}
	return now.Sub(c.verifiedAt) < limit
}

func (l *tracker) deliver(c *channel, p *streams.Message) {
	c.chain.advance(p.Seq, p.Time)
	c.verifiedAt = l.now
	if p.Marker {
		l.receiver.Purged(c.tenant, c.name, p.Seq, p.Following == 0)
		return
	}
	publication := p.Publication(c.name)
	publication.Traceparent, publication.Tracestate = trace.Split(p.Trace)
	l.receiver.Deliver(c.tenant, publication)
}

// bufferMessage stores a message for later delivery. If the buffer is full, bufferMessage
// drops the message and extends the gap repair so that the message is read from the stream.
func (l *tracker) bufferMessage(c *channel, p streams.Message) {
	if l.heldBytes+len(p.Data) <= maxLaneHeld {
		if c.held.push(p) {
			l.heldBytes += len(p.Data)
			return
		}
	}
	l.count.HeldDropped.Add(1)
	c.target = max(c.target, p.Seq)
}

// takeBuffered removes and returns the channel's buffered messages.
func (l *tracker) takeBuffered(c *channel) []streams.Message {
	l.heldBytes -= c.held.bytes
	return c.held.takeAll()
}

// forgetBuffered discards the buffered messages, because the stream may have lost them. A live message does not name
// its epoch. The next check finds the messages that the stream still has.
func (l *tracker) forgetBuffered(c *channel) {
	if len(l.takeBuffered(c)) > 0 {
		c.recheck = true
	}
	c.target = 0
}

// resumeDelivery makes the channel live and processes its buffered messages. It discards
// buffered messages between chain.last and chain.through, because the preceding read showed
// that those messages are no longer in the stream.
func (l *tracker) resumeDelivery(c *channel) {
	c.state, c.failures = stateLive, 0
	c.verifiedAt, c.breaksAtVerify = l.now, c.breaksAtRequest
	held := l.takeBuffered(c)
	for i := range held {
		p := &held[i]
		switch {
		case c.state != stateLive:
			l.bufferMessage(c, *p)
		case p.Seq > c.chain.last && p.Seq <= c.chain.through:
			l.count.Duplicates.Add(1)
		default:
			l.applyMessage(c, p)
		}
	}
	switch {
	case c.state != stateLive:
	case c.target > c.chain.last:
		l.continueRepair(c)
	case c.recheck:
		l.checkChannel(c)
	}
}

// verifyLastMessage compares the channel's last message with the stream, because the
// message's sequence number may have been reused while NATS was unreachable. Delivery
// resumes if the stream still contains the same message or has removed it.
func (l *tracker) verifyLastMessage(c *channel) {
	c.state = stateComparing
	request, s, last, time := c.nextRequest(), c.stream, c.chain.last, c.chain.lastTime
	l.reader.Do(func() {
		l.reader.Compare(s, c.storedSubject, last, time, func(same bool, err *status.Error) {
			l.lane.Post(func() {
				switch {
				case c.request != request:
				case err != nil:
					l.retryFailed(c, l.verifyLastMessage)
				case !same:
					l.reportLoss(c)
				default:
					l.resumeDelivery(c)
				}
			})
		})
	})
}

// requestPosition requests the current end of the channel. The result is used as the
// channel's initial position, or as its new position after messages were lost.
func (l *tracker) requestPosition(c *channel) {
	request, s := c.nextRequest(), c.stream
	l.reader.Do(func() {
		l.reader.Last(s, c.storedSubject, func(a history.End, err *status.Error) {
			l.lane.Post(func() {
				if c.request == request {
					l.handlePosition(c, a, err)
				}
			})
		})
	})
}

// nextRequest returns a new request number. Responses to earlier requests are ignored from
// now on.
func (c *channel) nextRequest() uint32 {
	c.request++
	c.retry = nil
	c.breaksAtRequest = c.tracker.lane.Link.Breaks.Load()
	return c.request
}

// handlePosition processes the result of requestPosition. The response may come from a
// replica that lags behind this node. Such a response is rejected, because its position
// would move clients backward and would not be past the lost messages.
func (l *tracker) handlePosition(c *channel, a history.End, err *status.Error) {
	same := c.hasPosition && a.Epoch == c.epoch
	switch {
	case err != nil:
		l.handlePositionError(c, err)
	case !same:
		l.startAt(c, a)
	case a.IsEmpty() && c.stalePositions >= maxEmptyResponses:
		a.UpTo = c.chain.through // all messages were removed, usually by expiry
		l.startAt(c, a)
	case c.chain.isAhead(a):
		l.retryStalePosition(c)
	case a.Seq > 0 && a.Seq < c.chain.last: // the stream was rewound; see handleCheck
		l.notifyJoins(c)
		l.reportLoss(c)
	default:
		l.startAt(c, a)
	}
}

// startAt starts or restarts delivery at the given position.
func (l *tracker) startAt(c *channel, a history.End) {
	l.resetChain(c, a)
	l.notifyJoins(c)
	l.checkLater(c)
	l.resumeDelivery(c)
}

// resetChain restarts tracking at the given position. If subscribers have already received
// a position, resetChain notifies them that messages were lost.
func (l *tracker) resetChain(c *channel, a history.End) {
	if a.Epoch != c.epoch {
		c.clientSeq = 0
		if c.hasPosition {
			l.forgetBuffered(c)
		}
	}
	c.chain = chain{last: a.Seq, lastTime: a.Time, through: max(a.Seq, a.UpTo)}
	c.epoch, c.stalePositions, c.throughAt = a.Epoch, 0, l.reader.Now()
	c.chain.start = c.position().GetSeq()
	if a.Seq == 0 && a.First > 0 {
		// A later message would still be stored, or would have been displaced by one that is.
		c.chain.start = a.First - 1
		c.chain.first = a.First
	}
	if c.hasPosition {
		l.count.Lost.Add(1)
		l.receiver.Lost(c.tenant, c.name, c.position())
	}
	c.hasPosition = true
}

// notifyJoins passes the channel's position to the subscribers that are waiting for it.
func (l *tracker) notifyJoins(c *channel) {
	joins := c.joins
	c.joins = nil
	for _, ready := range joins {
		ready(c.position(), nil)
	}
}

// retryStalePosition handles a response whose position is behind this node's position in
// the channel. It leaves the channel's position unchanged, checks whether the stream was
// rewound, and retries the repair. These steps repeat for as long as the responses are
// stale, because a stale response does not prove that messages were lost.
func (l *tracker) retryStalePosition(c *channel) {
	c.state = stateVerifying
	c.stalePositions++
	l.notifyJoins(c) // subscribers that joined later receive the same position
	l.retryAfter(c, history.LastRetry, l.verifyStream)
}

// handlePositionError returns an error to the subscribers that are waiting for a position.
// If the channel has established subscribers, the position is requested again.
func (l *tracker) handlePositionError(c *channel, err *status.Error) {
	if c.hasPosition {
		l.failJoins(c, err)
		l.retryAfter(c, repairRetry, l.requestPosition) // the reader backs off
		return
	}
	l.takeBuffered(c)
	c.target = 0
	c.state = stateIdle
	l.failJoins(c, err)
}

// failJoins returns an error to the subscribers that are waiting for a position, and
// releases their references to the NATS subscription.
func (l *tracker) failJoins(c *channel, err *status.Error) {
	joins := c.joins
	c.joins = nil
	for _, ready := range joins {
		l.lane.Unsubscribe(c.subject)
		ready(nil, err)
	}
}

// retryAfter calls fn after the delay d, unless the channel has started another request in
// the meantime.
func (l *tracker) retryAfter(c *channel, d time.Duration, fn func(*channel)) {
	request := c.nextRequest()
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

// retryFailed is like retryAfter, with a delay that grows with each consecutive failure.
func (l *tracker) retryFailed(c *channel, fn func(*channel)) {
	delay := readBackoff.Delay(int(c.failures))
	if delay < readBackoff.Max {
		c.failures++
	}
	l.retryAfter(c, delay, fn)
	c.retry = fn
}

// retryNow ends the delay of retryFailed, if the channel is in one.
func (c *channel) retryNow() {
	if c.retry != nil {
		c.retry(c)
	}
}

// moveChannels moves each channel whose tenant now uses another stream. Its subscribers are told
// of a loss, because the positions of the two streams are unrelated.
func (l *tracker) moveChannels() {
	l.moving.Store(false)
	for _, c := range l.channels {
		s := l.history.Of(c.stream, c.tenant)
		if s == c.stream {
			continue
		}
		c.leaveAudit()
		c.stream, c.target = s, 0
		l.joinAudit(c)
		l.takeBuffered(c)
		if c.state == stateIdle {
			continue
		}
		if c.hasPosition {
			c.state = stateSkipping
		}
		l.requestPosition(c)
	}
}
