package catchup

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	livev1 "hawser/proto/support/live/v1"
	"hawser/proto/support/ticks"
)

const (
	// maxSources limits the senders that a lane remembers, and maxUnmarked limits those that have sent no mark.
	// Anyone who can publish can forge a stamp, but only nodes can publish marks.
	maxSources, maxUnmarked = 4096, 64
	// requestTimeout is how long a request must have been unanswered before the sender's next mark repeats it.
	requestTimeout = 250 * time.Millisecond
	// pagePause is the time between a response and the request for the remaining messages.
	pagePause = 16 * time.Millisecond
	// The next two times are numbers of the witness's marks, which are normally a second apart.

	// patience is the silence after which a sender is no longer asked, and is given up if it is known to have ended.
	patience = 10
	// delayMarks is how long the lane may lack messages before it reports a delay.
	delayMarks = 3
)

// marksIn converts a retention to a number of the witness's marks.
func marksIn(d time.Duration) int { return int(d / time.Second) }

// Lane connects a Tracker to its lane. Its methods are called on the lane's dispatch goroutine.
type Lane interface {
	// Age returns for how long the lane has needed the messages of a key, or 0 if it does not need them.
	Age(key string) time.Duration
	// Breaks counts the attempts to connect and the overflows of the queue. It must increase before the
	// Tracker receives a message that followed such an event.
	Breaks() uint64
	// Witness returns the ID of the node whose marks report the routes of the lane's server.
	Witness() string
	// Unheard returns a sender's uptime up to which it is known to have been publishing without reaching the lane, or 0.
	Unheard(process string) time.Duration
	// Late reports, with each mark of the witness, that the lane has been waiting for messages for more than a moment.
	Late()
	// Lost reports that messages of a key cannot be fetched.
	Lost(key string)
	// LostAny reports that messages of a tenant cannot be fetched, and that their keys are unknown. An empty
	// tenant stands for all tenants.
	LostAny(tenant string)
}

// A Tracker decides which messages a lane delivers, and asks for the missing ones.
type Tracker struct {
	// Immutable after NewTracker.
	cfg      Config
	lane     Lane
	inbox    string
	limit    uint32             // see Request.limit
	requests chan queuedRequest // never closed

	// Owned by the lane's dispatch goroutine.
	sources  map[string]*source // by process
	unmarked int                // the number of sources without a mark
	breaks   uint64             // the value of Lane.Breaks that has been handled
	witness  string             // the value of Lane.Witness that has been handled
	ticks    int                // counts the marks of the witness; it stops while the lane is cut off

	// Owned by the same goroutine; see pause.go.
	since     time.Time // when the lane began to need the messages of senders that it does not know
	isHeld    bool      // true between Import and Resume
	resumedAt time.Time // zero unless Resume has been called
}

type queuedRequest struct {
	*nats.Msg
	due time.Time
}

// NewTracker returns the Tracker of the lane with the given index, whose queue has room for the given
// number of messages.
func NewTracker(cfg Config, lane Lane, index, capacity int) *Tracker {
	return &Tracker{
		cfg:      cfg,
		lane:     lane,
		inbox:    cfg.Subjects.laneInbox(cfg.Process, index),
		limit:    uint32(max(capacity/8, 1)),
		requests: make(chan queuedRequest, maxSources),
		sources:  make(map[string]*source),
		since:    cfg.Start,
	}
}

// Subjects returns the subjects that the lane must subscribe to, and for which Handles is true.
func (t *Tracker) Subjects() []string { return []string{t.cfg.Subjects.Marks(), t.inbox + ">"} }

// Handles reports whether a subject is that of a mark, a response or a repeated message.
func (t *Tracker) Handles(subject string) bool {
	return strings.HasPrefix(subject, t.inbox) || subject == t.cfg.Subjects.Marks()
}

// RequestLoop writes the requests to the lane's own connection until ctx is done. A request thus follows all
// subscriptions of the lane, so no message can fall between the response and the lane's live messages.
func (t *Tracker) RequestLoop(ctx context.Context, conn Conn) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-t.requests:
			if wait := time.Until(q.due); wait > 0 {
				if !ticks.Sleep(ctx, wait) {
					continue
				}
			}
			_ = conn.PublishMsg(q.Msg) // otherwise the sender's next mark repeats the request
		}
	}
}

// Receive reports whether the lane must deliver m. The subject must be one for which Handles or Subjects.Carries is
// true. A message without a number is always delivered.
//
// If m is a repeated message, Receive restores its subject, and returns a lower bound for its age.
func (t *Tracker) Receive(m *nats.Msg, now time.Time) (deliver bool, age time.Duration) {
	if m.Subject == t.cfg.Subjects.Marks() {
		if mark := new(livev1.Mark); proto.Unmarshal(m.Data, mark) == nil {
			t.receiveMark(mark, now)
		}
		return false, 0
	}
	rest, isForInbox := strings.CutPrefix(m.Subject, t.inbox)
	switch {
	case !isForInbox:
		return t.admit(m, 0, now), 0
	case rest == responseToken:
		if r := new(livev1.Response); proto.Unmarshal(m.Data, r) == nil {
			t.receiveResponse(r, now)
		}
		return false, 0
	}
	text, subject, _ := strings.Cut(rest, ".")
	elapsed, err := strconv.ParseUint(text, 10, 50)
	m.Subject = subject
	if err != nil || !t.admit(m, elapsed, now) {
		return false, 0
	}
	t.cfg.Counters.Fetched.Add(1)
	return true, time.Duration(elapsed) * time.Microsecond
}

// admit applies rules 1 to 3 to a message that was sent at least the given number of microseconds ago.
func (t *Tracker) admit(m *nats.Msg, elapsed uint64, now time.Time) bool {
	st, isNumbered := t.cfg.Subjects.parse(m.Reply)
	if !isNumbered {
		return true
	}
	s := t.findSource(st, now)
	if s == nil || t.isHeld {
		return false
	}
	s.heardAt = t.ticks
	_, key := t.cfg.Subjects.keyOf(m.Subject)
	position := s.position(key)
	if st.number <= position {
		t.cfg.Counters.Duplicates.Add(1)
		return false
	}
	missing := st.previous
	if g := s.gaps[key]; st.previous == 0 && g.until < st.number {
		// The sender has forgotten what the lane is waiting for.
		missing = g.until
	}
	if missing > position {
		if floor := t.floor(key, st.number+elapsed, now); missing > floor {
			s.openGap(key, floor, st.number)
			t.askIfIdle(s, now)
			return false
		}
	}
	s.advance(key, st.number)
	return true
}

// Skip records that a message and its predecessors have been delivered in another way.
func (t *Tracker) Skip(subject, reply string, now time.Time) {
	st, isNumbered := t.cfg.Subjects.parse(reply)
	if !isNumbered {
		return
	}
	_, key := t.cfg.Subjects.keyOf(subject)
	if s := t.findSource(st, now); s != nil && st.number > s.position(key) {
		s.advance(key, st.number)
	}
}

// findSource returns the sender of a message, or nil if it is unknown and there is no room for it.
func (t *Tracker) findSource(st stamp, now time.Time) *source {
	s := t.sources[st.process]
	if s == nil && t.unmarked < maxUnmarked {
		s = t.addSource(st.process, st.number, now)
	}
	return s
}

// floor returns a number up to which the lane needs no message of a key, given a number that the sender has
// already reached. A delay only lowers the result, so the two clocks need not agree.
func (t *Tracker) floor(key string, reached uint64, now time.Time) uint64 {
	age := t.lane.Age(key)
	if age > 0 && age >= now.Sub(t.resumedAt) {
		return 0 // the previous process has made the subscription, and the imported positions allow for its age
	}
	return before(reached, age)
}

func before(number uint64, d time.Duration) uint64 { return number - min(number, micros(d)) }

// addSource starts to track a sender. The lane may have missed anything since its own start.
func (t *Tracker) addSource(process string, reached uint64, now time.Time) *source {
	if len(t.sources) >= maxSources {
		t.removeSource(t.longestSilent())
	}
	s := newSource(strings.Clone(process), before(reached-1, now.Sub(t.since)))
	s.heardAt, s.completeAt = t.ticks, t.ticks
	t.sources[s.process] = s
	t.unmarked++
	return s
}

func (t *Tracker) longestSilent() (oldest *source) {
	for _, s := range t.sources {
		if oldest == nil || s.heardAt < oldest.heardAt {
			oldest = s
		}
	}
	return oldest
}

func (t *Tracker) removeSource(s *source) {
	delete(t.sources, s.process)
	if s.mark == nil {
		t.unmarked--
	}
}

// receiveMark applies rules 4 and 5.
func (t *Tracker) receiveMark(m *livev1.Mark, now time.Time) {
	s := t.sources[m.GetProcess()]
	if s == nil {
		s = t.addSource(m.GetProcess(), m.GetNumber(), now)
	}
	previous := s.mark
	if previous == nil {
		t.unmarked--
	} else if m.GetCount() <= previous.GetCount() { // a stalled route has delivered it late
		return
	}
	s.recordMark(m, now)
	s.heardAt = t.ticks

	t.CheckPath(now)
	if previous == nil || m.GetCount() != previous.GetCount()+1 {
		s.doubt()
	}
	if m.GetNode() == t.witness {
		if m.GetRouteResets() != previous.GetRouteResets() {
			t.doubtAll(now)
		}
		t.tick(now)
	}

	// The first of two marks of the witness may have been written before the candidate passed through its server.
	if s.candidate != 0 && t.ticks >= s.settlesAt {
		s.settle(s.candidate)
		s.candidate = 0
	}
	if s.candidate == 0 && !s.isInDoubt() {
		s.candidate, s.settlesAt = m.GetNumber(), t.ticks+2
	}
	t.askIfOverdue(s, now)
}

// CheckPath asks all senders for a list if the lane's own connection may have dropped messages. Each mark causes
// this check too, so calling it after a reconnect only saves time.
func (t *Tracker) CheckPath(now time.Time) {
	breaks, witness := t.lane.Breaks(), t.lane.Witness()
	if breaks != t.breaks || witness != t.witness {
		t.breaks, t.witness = breaks, witness
		t.doubtAll(now)
	}
}

func (t *Tracker) doubtAll(now time.Time) {
	for _, s := range t.sources {
		s.doubt()
		if t.isRunning(s) { // the others are asked when they send a mark
			t.askIfOverdue(s, now)
		}
	}
}

func (t *Tracker) isRunning(s *source) bool { return t.ticks-s.heardAt < patience }

// tick counts a mark of the witness, and applies rule 6 to the senders that have fallen silent. A silent sender is
// remembered, because it may have been suspended.
func (t *Tracker) tick(now time.Time) {
	t.ticks++
	for _, s := range t.sources {
		unheard := micros(t.lane.Unheard(s.process))
		if len(s.gaps) == 0 && unheard <= s.through {
			s.completeAt = t.ticks
		}
		switch {
		case !t.isRunning(s) && s.mark == nil:
			t.abandon(s)
			if t.ticks-s.heardAt >= marksIn(maxRetention) { // until then, the lane could fetch a delivered message again
				t.removeSource(s)
			}
		case s.completeAt == t.ticks:
		case t.isGone(s, now):
			t.abandon(s)
			t.giveUpUnheard(s, unheard)
		case t.ticks-s.completeAt > delayMarks:
			t.lane.Late()
		}
	}
}

// isGone reports whether a sender can no longer supply the messages that the lane lacks.
func (t *Tracker) isGone(s *source, now time.Time) bool {
	if t.isRunning(s) {
		return false
	}
	hasExpired := t.ticks-max(s.heardAt, s.givenUpAt) >= marksIn(t.cfg.retentionAt(now))
	if hasExpired || s.mark.GetIsLeaving() {
		return true
	}
	for _, other := range t.sources {
		hasRestarted := other.mark.GetNode() == s.mark.GetNode() && other.heardAt > s.heardAt
		if hasRestarted {
			return true
		}
	}
	return false
}

// giveUpUnheard reports the loss of a sender's messages up to a number. Only the sender could name their keys.
func (t *Tracker) giveUpUnheard(s *source, number uint64) {
	if number <= s.through {
		return
	}
	s.settle(number)
	s.givenUpAt = t.ticks
	t.cfg.Counters.Lost.Add(1)
	t.lane.LostAny("")
}

// giveUp reports the loss of a key's messages up to a number.
func (t *Tracker) giveUp(s *source, key string, number uint64) {
	s.advance(key, number)
	if t.lane.Age(key) > 0 {
		t.cfg.Counters.Lost.Add(1)
		t.lane.Lost(key)
	}
}

// Abandon reports the gaps that are still open as losses. Call it when the lane stops.
func (t *Tracker) Abandon() {
	for _, s := range t.sources {
		t.abandon(s)
	}
}

func (t *Tracker) abandon(s *source) {
	for key, g := range s.gaps {
		t.giveUp(s, key, g.until)
	}
}

func (t *Tracker) askIfIdle(s *source, now time.Time) {
	if s.request.sentAt.IsZero() {
		t.ask(s, now)
	}
}

func (t *Tracker) askIfOverdue(s *source, now time.Time) {
	if s.request.sentAt.IsZero() || now.Sub(s.request.sentAt) >= requestTimeout {
		t.ask(s, now)
	}
}

// ask queues a request for the given time, if the lane needs anything from the sender.
func (t *Tracker) ask(s *source, due time.Time) {
	if !s.isBehind() || t.isHeld {
		return
	}
	r := &s.request
	r.id, r.sentAt = r.id+1, due
	q := &livev1.Request{Inbox: t.inbox, Id: r.id, Limit: t.limit}
	if s.isInDoubt() {
		if r.doubts != s.doubts {
			r.firstList, r.doubts = r.id, s.doubts
		}
		r.lastList, q.ListAfter = r.id, new(s.through)
	}
	room := maxPartBytes
	for key, g := range s.gaps {
		room -= len(key) + positionOverhead
		if room < 0 {
			break
		}
		q.Gaps = append(q.Gaps, &livev1.Gap{Key: key, After: g.after, Until: g.until})
	}
	data, err := proto.Marshal(q)
	if err != nil {
		return // a forged stamp has made a key that is not UTF-8
	}
	select {
	case t.requests <- queuedRequest{&nats.Msg{Subject: t.cfg.Subjects.requests(s.process), Data: data}, due}:
	default: // the sender's next mark repeats the request
	}
}

// receiveResponse applies one part of a response.
func (t *Tracker) receiveResponse(r *livev1.Response, now time.Time) {
	s := t.sources[r.GetProcess()]
	if s == nil {
		return
	}
	s.heardAt = t.ticks
	for _, p := range r.GetGone() {
		if g, isOpen := s.gaps[p.GetKey()]; isOpen && p.GetNumber() > g.after {
			t.giveUp(s, p.GetKey(), p.GetNumber())
		}
	}
	for _, p := range r.GetForgotten() {
		if p.GetNumber() > s.through {
			t.cfg.Counters.Lost.Add(1)
			t.lane.LostAny(p.GetKey())
		}
	}
	for _, p := range r.GetLatest() {
		if p.GetNumber() <= s.position(p.GetKey()) {
			continue
		}
		if floor := t.floor(p.GetKey(), r.GetNumber(), now); p.GetNumber() > floor {
			s.openGap(p.GetKey(), floor, p.GetNumber())
		}
	}

	isContiguous := r.GetPart() == 0 || s.next == responsePart{r.GetNumber(), r.GetPart()}
	if isContiguous {
		s.next = responsePart{r.GetNumber(), r.GetPart() + 1}
	}
	if !r.GetIsLast() {
		return
	}
	if q := s.request; isContiguous && q.firstList <= r.GetId() && r.GetId() <= q.lastList {
		s.cleared = q.doubts
		s.settle(r.GetNumber())
	}
	if r.GetId() == s.request.id {
		s.request.sentAt = time.Time{}
		t.ask(s, now.Add(pagePause))
	}
}
