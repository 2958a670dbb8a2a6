package ledger

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

const (
	// NoticeWithin is how long after a lost publication its notice may arrive. P15 promises 15 seconds, and the
	// rest allows for a busy machine.
	NoticeWithin = 20 * time.Second
	// moveWithin is how long before its report a move may have begun.
	moveWithin = 10 * time.Second
	// copyWithin is how long after a move the new connection may still deliver what the old one has delivered. A node
	// cannot recognize a delay of up to 3 seconds in transit, and may then hold its deliveries during a brief absence.
	copyWithin = 15 * time.Second
	// everything is above all numbers.
	everything = math.MaxUint64
)

// Client describes the owner of an Account.
type Client struct {
	Name     string
	Region   string
	Recovers bool // its protocol has positions
	Warned   bool // its protocol has the message "degraded"
	// NoticeWithin, unless it is 0, replaces the constant of that name.
	NoticeWithin time.Duration
	// Forbidden, if set, is the guarantee that any delivery to this client violates.
	Forbidden string
}

// Deliveries counts the publications that clients received or did not receive.
type Deliveries struct {
	Received uint64 `json:"received"`
	Missed   uint64 `json:"missed"`   // not received after a reported gap, or while a Pusher client was offline
	Lost     uint64 `json:"lost"`     // not received, without the client's knowledge
	Repeated uint64 `json:"repeated"` // received twice or out of order
	// Excused counts the confirmed publications without history that were not received, although no guarantee
	// was violated: the client was notified, or an exception applied. A Checkpoint counts them.
	Excused uint64 `json:"excused,omitempty"`
}

// Add adds other to d.
func (d *Deliveries) Add(other Deliveries) {
	d.Received += other.Received
	d.Missed += other.Missed
	d.Lost += other.Lost
	d.Repeated += other.Repeated
	d.Excused += other.Excused
}

// Since returns by how much the counters have grown since an earlier reading.
func (d Deliveries) Since(earlier Deliveries) Deliveries {
	return Deliveries{
		Received: d.Received - earlier.Received,
		Missed:   d.Missed - earlier.Missed,
		Lost:     d.Lost - earlier.Lost,
		Repeated: d.Repeated - earlier.Repeated,
		Excused:  d.Excused - earlier.Excused,
	}
}

// Account records what one client receives from one feed. Call its methods in the order of the client's events.
type Account struct {
	feed *Feed                 // immutable
	node atomic.Pointer[place] // the client's latest node; nil while it is unknown

	// Guarded by ledger.mu.
	client     Client
	counts     Deliveries
	sequence   Sequence
	subscribed bool
	degraded   bool
	isNew      bool      // the client has no position, and has received nothing on its current connection
	mayRewind  bool      // see Exception.Rewind; it applies only while isNew is true
	mayLack    uint64    // the client knows that it may miss the numbers up to this one
	mayHave    uint64    // a forbidden client may still receive the numbers up to this one
	advanced   time.Time // when the client's position last changed
	warnings   []period  // when the client knew that it could miss publications without history
	gapAt      time.Time // when the client was last told of a gap
	moves      []period
	overlap    overlap   // of the latest move
	since      time.Time // when the client last subscribed
	repeats    []repeat  // since the last checkpoint
	judged     int       // how many of the feed's publications a checkpoint has settled
	state      string    // the client's current map
}

// place is a node that has served a client.
type place struct {
	node     string
	since    time.Time
	previous *place // only for Fire, whose losses are reported later
}

// Open returns the account of a client that is about to subscribe.
func (f *Feed) Open(c Client) *Account {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	a := &Account{feed: f, client: c, mayLack: everything, warnings: []period{{}}}
	f.ledger.accounts = append(f.ledger.accounts, a)
	return a
}

func (a *Account) lock() (unlock func()) {
	a.feed.ledger.mu.Lock()
	return a.feed.ledger.mu.Unlock
}

func (a *Account) report(guarantee, format string, args ...any) {
	a.feed.ledger.report(guarantee, a.String()+": "+fmt.Sprintf(format, args...))
}

// Feed returns the feed to which the account belongs.
func (a *Account) Feed() *Feed { return a.feed }

// Deliveries returns the account's counters.
func (a *Account) Deliveries() Deliveries {
	defer a.lock()()
	return a.counts
}

// Undelivered returns how many confirmed publications have not arrived in order, with or without a notice.
// The feed's class must be History, it must not be Keyless, and its publisher must have finished.
func (a *Account) Undelivered() uint64 {
	defer a.lock()()
	inOrder := a.counts.Received - min(a.counts.Received, a.counts.Repeated)
	return a.feed.confirmed - min(a.feed.confirmed, inOrder)
}

// Subscribed records that the server has confirmed the subscription, for the first time or again.
func (a *Account) Subscribed() {
	defer a.lock()()
	if a.mayLack == everything {
		a.mayLack, a.advanced, a.isNew = a.feed.started, time.Now(), true
		a.mayRewind = slices.ContainsFunc(a.feed.ledger.exceptions, func(e *exception) bool {
			return e.Rewind && e.to.IsZero()
		})
	}
	a.since = time.Now()
	a.setStatus(true, a.degraded)
}

// ServedBy records the node that serves the client from now on. Violations name that node.
func (a *Account) ServedBy(node string) {
	previous := a.node.Load()
	if previous != nil && previous.node == node {
		return
	}
	if a.feed.Class != Fire {
		previous = nil
	}
	a.node.Store(&place{node, time.Now(), previous})
}

// describeAt names the client, the node that served it at the given time, and the feed.
func (a *Account) describeAt(t time.Time) string {
	p := a.node.Load()
	for p != nil && p.previous != nil && p.since.After(t) {
		p = p.previous
	}
	if p == nil || p.node == "" {
		return a.client.Name + " on " + a.feed.Name
	}
	return a.client.Name + " at " + p.node + " on " + a.feed.Name
}

// Interrupted records that the client knows that its connection or its subscription has ended.
func (a *Account) Interrupted() {
	defer a.lock()()
	if !a.client.Recovers {
		a.mayLack = everything
	}
	a.setStatus(false, a.degraded)
}

// Degraded records the beginning or the end of a "degraded" notice. The end of a connection also ends its notice.
func (a *Account) Degraded(on bool) {
	defer a.lock()()
	a.setStatus(a.subscribed, on)
}

func (a *Account) setStatus(subscribed, degraded bool) {
	was := !a.subscribed || a.degraded
	a.subscribed, a.degraded = subscribed, degraded
	switch is := !subscribed || degraded; {
	case a.feed.Class != Fire || is == was:
	case is:
		a.warnings = append(a.warnings, period{from: time.Now().Add(-cmp.Or(a.client.NoticeWithin, NoticeWithin))})
	default:
		a.warnings[len(a.warnings)-1].to = time.Now()
	}
}

// Moved records that an SDK has moved to another node without an interruption. That excuses no loss, and it excuses
// a repeated publication only if the client has been told of a gap.
func (a *Account) Moved() {
	defer a.lock()()
	now := time.Now()
	move := period{now.Add(-moveWithin), now.Add(time.Second)}
	if a.gapAt.Before(move.from) {
		return
	}
	a.moves = append(a.moves, move)
	a.overlap = overlap{at: now, last: a.feed.started}
}

// Gap records that the server has told the client about missing publications.
func (a *Account) Gap() {
	defer a.lock()()
	f := a.feed
	if f.Class == Fire && a.subscribed {
		a.setStatus(false, a.degraded)
		a.setStatus(true, a.degraded)
	}
	known := min(f.started, max(a.sequence.Last, a.mayLack))
	missed := f.started - known + a.countStragglers(known)
	if f.Class == History && a.mayLack != everything && missed < f.Retained && !a.mayHaveGap() {
		a.report(Recovery,
			"was told of a gap after publication %d, although it missed at most %d and the history retains %d",
			a.sequence.Last, missed, f.Retained)
	}
	a.mayLack, a.advanced, a.gapAt = f.started, time.Now(), time.Now()
}

// countStragglers returns how many unconfirmed numbers up to the given one have not arrived. The history may have
// stored them after that number.
func (a *Account) countStragglers(last uint64) (count uint64) {
	for _, n := range a.feed.unconfirmedUpTo(last) {
		if !a.sequence.Has(n) {
			count++
		}
	}
	return count
}

// mayHaveGap reports whether an exception has affected the feed since the client's position last changed.
func (a *Account) mayHaveGap() bool {
	return slices.ContainsFunc(a.feed.ledger.exceptions, func(e *exception) bool {
		return e.Gap != nil && e.overlaps(period{from: a.advanced}) && e.Gap(a.feed)
	})
}

// Abandoned records that the server has ended the subscription in a way that makes the client stay away.
func (a *Account) Abandoned(reason string) {
	defer a.lock()()
	if a.client.Forbidden == "" && !a.feed.Ends {
		a.report("P15", "its subscription was ended permanently: %s", reason)
	}
}

// Exempt ends the client's right to any publication, because its access is about to be revoked.
func (a *Account) Exempt() {
	defer a.lock()()
	a.client.Forbidden, a.mayHave = Revocation, everything
}

// Revoked records that the cluster has confirmed the revocation that Exempt announced.
func (a *Account) Revoked() {
	defer a.lock()()
	a.mayHave = a.feed.started
}

// CheckOrigin checks whether the protocol has presented a publication as that of a client or of a backend.
func (a *Account) CheckOrigin(fromClient bool) {
	defer a.lock()()
	if fromClient != a.feed.FromClient {
		names := map[bool]string{true: "client", false: "backend"}
		a.report(Origin, "a %s's publication arrived as a %s's", names[a.feed.FromClient], names[fromClient])
	}
}

// Received checks the data of a publication.
func (a *Account) Received(data []byte) {
	defer a.lock()()
	n, ok := a.admit(data)
	if !ok {
		return
	}
	a.counts.Received++
	a.feed.delivered = max(a.feed.delivered, n)
	isFirst := a.isNew
	a.isNew = false
	if isFirst && a.mayRewind && a.feed.Class == History && n <= a.sequence.Last {
		a.sequence = Sequence{Last: n - 1}
		for _, straggler := range a.feed.unconfirmedUpTo(n - 1) {
			a.sequence.skip(straggler)
		}
	}
	last := a.sequence.Last
	switch arrival := a.sequence.Record(n); {
	case a.client.Forbidden != "":
	case a.feed.Class == Fire: // publications through different nodes may overtake each other
		if arrival == Twice {
			a.recordRepeat(n)
		} else if n < last && a.feed.KeepsNodeOrder {
			a.checkNodeOrder(n)
		}
	case arrival == Late && slices.Contains(a.feed.unconfirmed, n): // its request has outlasted the publisher's timeout
	case n == last && n == a.feed.lost[1]: // the stream has lost it together with its idempotency key
	case arrival != InOrder && isFirst:
		a.counts.Repeated++
		a.report("P1", "received publication %d on a new connection, after %d on the previous one", n, last)
	case arrival != InOrder:
		a.counts.Repeated++
		a.report("P1", "received publication %d after %d", n, last)
	default:
		a.countSkipped(last, n)
	}
	a.advanced = time.Now()
}

// checkNodeOrder reports a violation if a publication was overtaken by another one of the same node.
func (a *Account) checkNodeOrder(n uint64) {
	all := a.feed.publications
	i, isConfirmed := a.feed.find(n)
	if !isConfirmed || all[i].node == "" || slices.ContainsFunc(a.moves, all[i].overlaps) {
		return
	}
	for _, later := range all[i+1:] {
		if later.node == all[i].node && a.sequence.Has(later.n) {
			a.report("P15", "received publication %d after %d, although %s had confirmed both", n, later.n, later.node)
			return
		}
	}
}

// countSkipped classifies the numbers between two consecutive publications with history.
func (a *Account) countSkipped(last, n uint64) {
	known := min(max(a.mayLack, last), n-1)
	if !a.client.Recovers && known < n-1 {
		exceedsRetention := a.feed.Retained > 0 && n-1-last+a.countStragglers(last) >= a.feed.Retained
		if a.mayHaveGap() || exceedsRetention {
			known = n - 1 // the protocol cannot report that the history has dropped these publications
		}
	}
	a.counts.Missed += a.feed.countRequired(last, known)
	if lost := a.feed.countRequired(known, n-1); lost > 0 {
		a.counts.Lost += lost
		a.report("P1", "received publication %d after %d without the notice of a gap", n, last)
	}
}

// admit returns the number in a payload, and reports whether the client may receive it.
func (a *Account) admit(data []byte) (n uint64, ok bool) {
	var p payload
	switch err := json.Unmarshal(data, &p); {
	case err == nil && p.Feed != a.feed.Name:
		a.report("P13", "received a publication of %s", p.Feed)
	case err != nil || p.N == 0 || p.N > a.feed.started:
		a.counts.Repeated++
		a.report("P1", "received %q, which was never published", data)
	case a.client.Forbidden != "" && p.N > a.mayHave:
		a.report(a.client.Forbidden, "received publication %d without permission", p.N)
	default:
		return p.N, true
	}
	return 0, false
}

// ReceivedState checks the whole map of a state channel at a position.
func (a *Account) ReceivedState(position string, entries map[string]string) {
	defer a.lock()()
	var newest uint64
	for _, data := range entries {
		n, ok := a.admit([]byte(data))
		if !ok {
			return
		}
		newest = max(newest, n)
	}
	a.counts.Received++
	a.state = fmt.Sprint(slices.Sorted(maps.Keys(entries)))
	if other, seen := a.feed.states[position]; seen && other != a.state {
		a.report("P14", "has the keys %s at position %s, where another client had %s", a.state, position, other)
	}
	a.feed.states[position] = a.state
	if a.feed.NeverRetried && len(entries) > StateKeys {
		a.report("P14", "has the keys %s, so an update was applied twice or out of order", a.state)
	}
	for n := newest; n > 0 && n+StateKeys > newest; n-- {
		if entries[strconv.FormatUint(n, 10)] != string(a.feed.Payload(n)) && !a.feed.mayBeLost(n) {
			a.report("P14", "has the keys %s, which lack the confirmed update %d", a.state, n)
			break
		}
	}
	a.sequence.Last = newest
}

// HasState reports whether the client's map has exactly the given keys.
func (a *Account) HasState(keys []string) bool {
	defer a.lock()()
	return a.state == fmt.Sprint(slices.Sorted(slices.Values(keys)))
}

// String names the client, its latest node and the feed.
func (a *Account) String() string { return a.describeAt(time.Now()) }
