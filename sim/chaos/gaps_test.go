//go:build slow

package chaos

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/sim/clients"
	"hawser/sim/event"
	"hawser/sim/scenario"
)

// ledger records the publications that one writer sent to one channel. Publications are
// numbered from 1, and publication n has the stream sequence number seqs[n-1].
type ledger struct {
	seqs  []uint64        // 0 if not yet acknowledged
	acked []time.Duration // time of each acknowledgment
	heal  uint64          // number of publications when the last fault ended
}

// due returns the sequence numbers up to the last publication that was acknowledged by the
// given time.
func (l *ledger) due(by time.Duration) []uint64 {
	n := len(l.seqs)
	isDue := func(i int) bool { return l.seqs[i] != 0 && l.acked[i] <= by }
	for n > 0 && !isDue(n-1) {
		n--
	}
	return l.seqs[:n]
}

// position is a sequence number in one epoch of a JetStream stream.
type position struct {
	epoch string
	seq   uint64
}

// thread models one client's view of one channel. The client must receive publications 1,
// 2, 3 and so on exactly once, except for gaps that were reported to it.
type thread struct {
	last   uint64 // number of the last publication received
	seq    uint64 // stream sequence number of that publication
	holes  []hole
	open   bool // no publication has arrived since the last gap
	faults []string
	back   bool // the client has caught up and has received a publication sent after the last fault
}

// hole is a gap that was reported to the client.
type hole struct {
	after       uint64 // number of the last publication before the gap
	before      uint64 // number of the first publication after the gap; 0 if none has arrived
	since, from position
	sent        uint64 // number of the last publication sent before the gap was reported
}

// take checks one received publication.
func (t *thread) take(n, seq uint64) {
	switch {
	case n <= t.last:
		t.fault("publication %d (seq %d) came after %d (seq %d): doubled or out of order", n, seq, t.last, t.seq)
		return
	case seq <= t.seq:
		t.fault("publication %d has seq %d, and %d had %d: the stream's numbers went back", n, seq, t.last, t.seq)
	case t.open:
		t.holes[len(t.holes)-1].before = n // checked later against the ledger
	case n != t.last+1:
		t.fault("silent gap: publication %d (seq %d) came after %d (seq %d)", n, seq, t.last, t.seq)
	}
	t.open = false
	t.last, t.seq = n, seq
}

// gap records the SDK's notification that publications may be missing. The sent parameter
// is the number of the last publication sent so far.
func (t *thread) gap(since, from position, sent uint64) {
	if since.epoch == "" || from.epoch == "" {
		t.fault("a gap from %v to %v: a channel with history has positions", since, from)
		return
	}
	if t.open { // two consecutive gaps with no publication between them
		last := &t.holes[len(t.holes)-1]
		if since != last.from {
			t.fault("a gap since %v follows one up to %v", since, last.from)
		}
		last.from = from
		return
	}
	if t.last > 0 && since.seq < t.seq {
		t.fault("a gap since seq %d was reported when %d had come", since.seq, t.seq)
	}
	t.holes, t.open = append(t.holes, hole{after: t.last, since: since, from: from, sent: sent}), true
}

// fault records a violation. Only the first five are kept.
func (t *thread) fault(format string, args ...any) {
	if len(t.faults) < 5 {
		t.faults = append(t.faults, fmt.Sprintf(format, args...))
	}
}

// verdict is the final result for one client on one channel.
type verdict struct {
	faults  []string
	trimmed int // gaps in which the client's position had been trimmed from the stream
	// owed counts the gaps that were reported even though the stream still held the
	// client's position. A client that has received nothing is at position 0, where nodes
	// cannot prove that nothing was trimmed. Such a gap counts as trimmed.
	owed int
}

// judge compares what the client received with the stored publications. The keep parameter
// is the number of publications that the stream retains.
func (t *thread) judge(seqs []uint64, keep int) verdict {
	v := verdict{faults: t.faults}
	for _, h := range t.holes {
		switch beyond := h.weigh(seqs); {
		case beyond > 0:
			v.faults = append(v.faults, fmt.Sprintf("silent gap: after %d came %d, "+
				"and the hole reported reaches from seq %d to %d only; %d publications are outside it",
				h.after, h.before, h.since.seq, h.from.seq, beyond))
		case h.since.seq > 0 && h.since.epoch == h.from.epoch && h.sent < h.after+uint64(keep):
			v.owed++
		default:
			v.trimmed++
		}
	}
	if end := uint64(len(seqs)); t.last < end && !t.open { // an open gap has already been checked by weigh
		v.faults = append(v.faults, fmt.Sprintf("silent gap: %d of %d publications came, and no more", t.last, end))
	}
	return v
}

// weigh counts the missing publications that lie outside the reported gap.
func (h hole) weigh(seqs []uint64) (beyond int) {
	end := uint64(len(seqs))
	if h.before > 0 {
		end = min(end, h.before-1)
	}
	for n := h.after + 1; n <= end; n++ {
		seq := seqs[n-1]
		isOutside := seq <= h.since.seq || seq > h.from.seq
		if seq > 0 && isOutside {
			beyond++
		}
	}
	return beyond
}

// gapJudge uses the events of a run to check every client and channel against the model.
// All clients must subscribe before the first publication, and every client group must set
// keep. Invariants I1 to I4 check the same properties, but without knowing the full
// contents of the stream.
type gapJudge struct {
	t       *testing.T
	keep    map[string]int                // number of publications that the stream retains for each channel
	ledgers map[string]*ledger            // by channel
	numbers map[string]int                // each publication's number within its channel, by ID
	threads map[string]map[string]*thread // by client and channel

	healed bool // all faults have ended
	away   int  // number of threads that have not caught up

	resumed, whole        int // resubscriptions, and how many of them recovered fully
	faults, trimmed, owed int // see the verdict type
}

func newGapJudge(t *testing.T, s *scenario.Scenario) *gapJudge {
	j := &gapJudge{
		t:       t,
		keep:    make(map[string]int),
		ledgers: make(map[string]*ledger),
		numbers: make(map[string]int),
		threads: make(map[string]map[string]*thread),
	}
	for i := range s.Clients {
		crowd := &s.Clients[i]
		for _, channel := range clients.Channels(s, crowd) {
			channel = clients.Tenant(s, crowd) + "/" + channel
			j.keep[channel], j.ledgers[channel] = crowd.Keep, new(ledger)
		}
	}
	return j
}

// deliverWithin is how long an acknowledged publication may take to reach a client.
const deliverWithin = 5 * time.Second

func (j *gapJudge) take(e *event.Event) {
	l := j.ledgers[e.Channel]
	switch e.Kind {
	case event.Published:
		l.seqs, l.acked = append(l.seqs, 0), append(l.acked, 0)
		j.numbers[e.ID] = len(l.seqs)
	case event.Acked:
		l.seqs[j.numbers[e.ID]-1], l.acked[j.numbers[e.ID]-1] = e.Seq, e.At
	case event.HealedAll:
		j.healed = true
		for _, l := range j.ledgers {
			l.heal = uint64(len(l.seqs))
		}
	case event.Subscribed:
		if j.threads[e.Client] == nil {
			j.threads[e.Client] = make(map[string]*thread)
		}
		if j.threads[e.Client][e.Channel] == nil {
			j.threads[e.Client][e.Channel] = new(thread)
			j.away++
			return
		}
		j.resumed++
		if e.OK {
			j.whole++
		}
	case event.Disconnected: // a fault can cause a disconnect even after it has ended
		for _, th := range j.threads[e.Client] {
			if th.back {
				th.back = false
				j.away++
			}
		}
	case event.Delivered:
		th, n := j.threads[e.Client][e.Channel], uint64(j.numbers[e.ID])
		th.take(n, e.Seq)
		if j.healed && !th.back && n > l.heal && n >= uint64(len(l.due(e.At))) {
			th.back = true
			j.away--
		}
	case event.Gap:
		j.threads[e.Client][e.Channel].gap(position{e.ID, uint64(e.N)}, position{e.Epoch, e.Seq}, uint64(len(l.seqs)))
	case event.Unsubscribed:
		j.t.Errorf("the subscription of %s to %s ended: %s", e.Client, e.Channel, e.Text)
	case event.ClientEnded:
		for channel, th := range j.threads[e.Client] {
			v := th.judge(j.ledgers[channel].due(e.At-deliverWithin), j.keep[channel])
			j.faults, j.trimmed, j.owed = j.faults+len(v.faults), j.trimmed+v.trimmed, j.owed+v.owed
			if v.owed > 0 {
				j.t.Logf("%s on %s was told of gaps, and the stream held %d publications: %+v",
					e.Client, channel, j.keep[channel], th.holes)
			}
			if len(v.faults) > 0 && j.faults <= 5 {
				j.t.Errorf("%s on %s: %s", e.Client, channel, strings.Join(v.faults, "; "))
			}
		}
	}
}

// caughtUp reports whether every client has caught up on all its channels. A client has
// caught up once it has received everything stored so far, including a publication sent
// after the last fault.
func (j *gapJudge) caughtUp() bool { return j.healed && j.away == 0 }

// TestCaughtUp verifies that a recovering client counts as caught up only after it receives
// the last publication that it missed. If a run ended earlier, the remaining publications
// would be counted as lost.
func TestCaughtUp(t *testing.T) {
	const channel = "acme/news"
	j := &gapJudge{
		t:       t,
		ledgers: map[string]*ledger{channel: {}},
		numbers: make(map[string]int),
		threads: make(map[string]map[string]*thread),
	}
	at := time.Duration(0)
	tell := func(kind event.Kind, id string, seq uint64) {
		at += time.Second
		j.take(&event.Event{At: at, Kind: kind, Client: "c0", Channel: channel, ID: id, Seq: seq})
	}
	store := func(id string, seq uint64) {
		tell(event.Published, id, 0)
		tell(event.Acked, id, seq)
	}
	tell(event.Subscribed, "", 0)
	store("a", 1)
	tell(event.Delivered, "a", 1)
	tell(event.HealedAll, "", 0)
	store("b", 2)
	store("c", 3)
	tell(event.Delivered, "b", 2)
	if j.caughtUp() {
		t.Error("a client is back that has not had the last publication")
	}
	tell(event.Delivered, "c", 3)
	if !j.caughtUp() {
		t.Error("a client that has had everything is not back")
	}
	tell(event.Disconnected, "", 0)
	if j.caughtUp() {
		t.Error("a client is back that was disconnected since")
	}
}

// TestGapModel verifies that the model accepts correct behavior and detects each kind of
// violation.
func TestGapModel(t *testing.T) {
	const keep = 3
	stored := []uint64{10, 20, 30, 40, 50, 60} // publications 1 to 6
	hear := func(n uint64) func(*thread) { return func(th *thread) { th.take(n, n*10) } }
	gap := func(since, from uint64) func(*thread) {
		return func(th *thread) {
			th.gap(position{"a", since}, position{"a", from}, from/10)
			th.holes[len(th.holes)-1].sent = from / 10
		}
	}
	reborn := func(th *thread) { th.gap(position{"a", 20}, position{"b", 30}, 3) }
	type story []func(*thread)
	all := story{hear(1), hear(2), hear(3), hear(4), hear(5), hear(6)}
	for _, c := range []struct {
		name          string
		story         story
		fault         string
		trimmed, owed int
	}{
		{"all", all, "", 0, 0},
		{"nothing", nil, "no more", 0, 0},
		{"end missing", all[:5], "no more", 0, 0},
		{"silent gap", story{hear(1), hear(2), hear(4), hear(5), hear(6)}, "silent gap", 0, 0},
		{"doubled", story{hear(1), hear(2), hear(2), hear(3), hear(4), hear(5), hear(6)}, "doubled", 0, 0},
		{"out of order", story{hear(1), hear(3), hear(2), hear(4), hear(5), hear(6)}, "silent gap", 0, 0},
		{"told, trimmed", story{hear(1), gap(10, 40), hear(5), hear(6)}, "", 1, 0},
		{"told, still kept", story{hear(1), hear(2), gap(20, 30), hear(4), hear(5), hear(6)}, "", 0, 1},
		{"told of nothing", story{hear(1), hear(2), gap(20, 20), hear(3), hear(4), hear(5), hear(6)}, "", 0, 1},
		{"told in two", story{hear(1), gap(10, 30), gap(30, 50), hear(6)}, "", 1, 0},
		{"told in two, with a hole between", story{hear(1), gap(10, 30), gap(40, 50), hear(6)}, "follows one", 1, 0},
		{"told, more is missing", story{hear(1), gap(10, 30), hear(5), hear(6)}, "outside", 0, 0},
		{"told, less is missing", story{hear(1), gap(10, 50), hear(2), hear(3), hear(4), hear(5), hear(6)}, "", 1, 0},
		{"told too late", story{hear(1), hear(2), hear(4), gap(20, 30), hear(5), hear(6)}, "silent gap", 0, 0},
		{"told up to the end", story{hear(1), gap(10, 60)}, "", 1, 0},
		{"told, the end is missing", story{hear(1), gap(10, 50)}, "outside", 0, 0},
		{"another stream", story{hear(1), hear(2), reborn, hear(4), hear(5), hear(6)}, "", 1, 0},
		{"doubled after a gap",
			story{hear(1), hear(2), gap(20, 30), hear(2), hear(4), hear(5), hear(6)}, "doubled", 0, 1},
		{
			"without positions",
			story{
				func(th *thread) { th.gap(position{}, position{}, 0) }, hear(1), hear(2), hear(3),
				hear(4), hear(5), hear(6),
			},
			"has positions",
			0,
			0,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			th := new(thread)
			for _, step := range c.story {
				step(th)
			}
			v := th.judge(stored, keep)
			text := strings.Join(v.faults, "; ")
			if (c.fault == "") != (text == "") || !strings.Contains(text, c.fault) {
				t.Errorf("got faults %q, want %q", text, c.fault)
			}
			isOwedWrong := v.owed != c.owed && c.fault == ""
			if v.trimmed != c.trimmed || isOwedWrong {
				t.Errorf("got %d holes of what was trimmed and %d of what was not, want %d and %d",
					v.trimmed, v.owed, c.trimmed, c.owed)
			}
		})
	}
}
