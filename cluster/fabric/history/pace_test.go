package history

import (
	"strconv"
	"testing"
	"time"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// A paceRig is a Reader on a simulated clock. Its server works on one read at a time, and cancels none.
type paceRig struct {
	*Reader
	stream *Stream
	now    time.Time

	cost     time.Duration                 // of each channel in a read
	isSilent bool                          // requests are lost
	table    func([]byte) streams.Response // answers the requests for a table; nil if there is none
	received []streams.Query
	freeAt   time.Time     // when the server has finished all reads
	worked   time.Duration // the total cost of the reads
}

func newPaceRig(cost time.Duration) *paceRig {
	r, link := &paceRig{now: digestStart, cost: cost}, new(bus.Link)
	link.SetConnected(true)
	r.Reader = newReader(Config{FetchRate: 100_000, Now: func() time.Time { return r.now }}, link)
	r.stream, r.isEmbedded, r.request = &Stream{verified: true, epoch: "e", now: r.Now}, true, r.serve
	return r
}

func (r *paceRig) serve(g *get) error {
	a, id, delay := streams.Response{UpTo: 1, Messages: []streams.Message{{Seq: 1}}}, g.id, time.Duration(0)
	switch {
	case g.isForTable && r.table != nil:
		a = r.table(g.plain)
	case g.plain != nil:
		a = streams.Response{Err: status.ErrNoStream}
	default:
		if r.received = append(r.received, g.request); r.isSilent {
			return nil
		}
		cost := r.cost * time.Duration(max(1, len(g.request.MultiLast)))
		delay = r.backlog() + cost
		r.freeAt, r.worked = r.now.Add(delay), r.worked+cost
	}
	r.After(delay, func() {
		if r.acceptReply(id) != nil {
			r.finishGet(g, a)
		}
	})
	return nil
}

func (r *paceRig) backlog() time.Duration { return max(0, r.freeAt.Sub(r.now)) }

func (r *paceRig) pass(d time.Duration) {
	for end := r.now.Add(d); r.now.Before(end); r.now = r.now.Add(5 * time.Millisecond) {
		r.step(r.now)
	}
}

// insist repeats the read of a channel without a pause until it succeeds, and then counts it.
func (r *paceRig) insist(channel int, count *int) {
	r.queueGet(r.stream, streams.Query{Seq: 1, NextFor: strconv.Itoa(channel)}, func(a streams.Response) {
		if a.Err != nil {
			r.insist(channel, count)
			return
		}
		*count++
	})
}

// lookUp is like insist for a lookup.
func (r *paceRig) lookUp(isBackground bool, channel int, count *int) {
	r.batcherOf(lastKey{r.stream, isBackground}).add(lastRequest{strconv.Itoa(channel), r.now, func(_ End, err *status.Error) {
		if err != nil {
			r.lookUp(isBackground, channel, count)
			return
		}
		*count++
	}})
}

func TestOverdueReadIsNotRepeated(t *testing.T) {
	r, done := newPaceRig(5*time.Second), 0
	r.insist(0, &done)
	if r.pass(4900 * time.Millisecond); len(r.received) != 1 || r.Failures.Load() != 2 {
		t.Fatalf("got %d requests and %d timeouts while the server is working, want 1 and 2", len(r.received), r.Failures.Load())
	}
	r.cost = 20 * time.Second
	if r.pass(19 * time.Second); len(r.received) != 2 {
		t.Fatalf("got %d requests for a stream that is known to be slow, want 2", len(r.received))
	}
	r.cost = 0
	if r.pass(2 * time.Second); done != 1 {
		t.Error("the read did not succeed after the overload")
	}
}

func TestLostReadIsRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		sign func(*paceRig)
		want time.Duration
	}{
		"no sign":       {func(*paceRig) {}, overdueBackoff.First},
		"a failed node": {func(r *paceRig) { r.ReportLoss() }, streams.ReadTimeout},
		"a stalled route": {func(r *paceRig) { r.hasStalledRoute = func() bool { return true } },
			streams.ReadTimeout},
		"external NATS": {func(r *paceRig) { r.isEmbedded, r.stream.replicas.Want = false, 3 }, streams.ReadTimeout},
	} {
		r, done := newPaceRig(0), 0
		r.isSilent = true
		r.insist(0, &done)
		r.pass(time.Second)
		r.isSilent = false
		c.sign(r)
		if r.pass(c.want - time.Second + 2*paceTick); done != 1 {
			t.Errorf("%s: the read has not succeeded after %v", name, c.want)
		}
	}
}

// TestOneFreezeAfterAnother verifies that the late response of a server that was frozen does not make
// reads wait for the next frozen server.
func TestOneFreezeAfterAnother(t *testing.T) {
	for name, c := range map[string]struct {
		isNoticed, readsBetween bool
		want                    time.Duration
	}{
		"the first freeze was noticed": {true, false, slowReadTime},
		"a prompt read has followed":   {false, true, slowReadTime},
		"the stream still seems slow":  {false, false, streams.ReadTimeout + paceTick},
	} {
		r, done := newPaceRig(8*time.Second), 0
		r.queueGet(r.stream, streams.Query{Seq: 1}, func(streams.Response) {})
		if r.pass(3 * time.Second); c.isNoticed {
			r.ReportLoss()
		}
		r.pass(6 * time.Second)
		if r.cost = 0; c.readsBetween {
			r.insist(1, new(int))
		}
		r.pass(time.Second)
		r.isSilent, r.hasStalledRoute = true, func() bool { return true }
		r.insist(0, &done)
		r.pass(hedgeBackoff.First / 2)
		r.isSilent = false
		if r.pass(c.want); done != 1 {
			t.Errorf("%s: the read has not succeeded after %v", name, c.want)
		}
	}
}

func TestWindowFollowsTheServer(t *testing.T) {
	const channels = 2000
	r, done := newPaceRig(200*time.Millisecond), 0
	for i := range channels {
		r.insist(i, &done)
	}
	if r.pass(30 * time.Second); r.backlog() > minWindow*r.cost || done < 100 {
		t.Errorf("got %d results and a backlog of %v on the server", done, r.backlog())
	}
	r.cost = time.Millisecond
	if r.pass(5 * time.Second); done != channels || r.paceOf(r.stream).window != maxWindow {
		t.Errorf("after the overload, got %d results and a window of %d", done, r.paceOf(r.stream).window)
	}
}

func TestStoredLookupsShrinkAndLeaveRoom(t *testing.T) {
	const channels = 20_000
	r, done := newPaceRig(50*time.Millisecond), 0
	for i := range channels {
		r.lookUp(true, i, &done)
	}
	if r.pass(time.Minute); done < 100 || r.worked > time.Minute/3 {
		t.Errorf("got %d results for %v of the server's time in a minute", done, r.worked)
	}
	subscribed := 0
	r.lookUp(false, channels, &subscribed)
	if r.pass(time.Second); subscribed != 1 {
		t.Error("a subscription waits for the background")
	}
	r.cost = time.Microsecond
	if r.pass(5 * time.Second); done != channels {
		t.Errorf("after the overload, got %d results, want %d", done, channels)
	}
}

func TestFailedLookupsBackOff(t *testing.T) {
	r, done := newPaceRig(0), 0
	r.isSilent, r.isEmbedded, r.stream.replicas.Want = true, false, 3
	r.lookUp(true, 0, &done)
	if r.pass(time.Minute); len(r.received) > 10 {
		t.Errorf("got %d requests in a minute, want at most 10", len(r.received))
	}
}

func TestExpensiveReadsAreNotHedged(t *testing.T) {
	channel := streams.Query{NextFor: "a", Batch: streams.PageMessages}
	for name, c := range map[string]struct {
		query            streams.Query
		isSlow, isHedged bool
	}{
		"a channel":     {channel, false, true},
		"a slow stream": {channel, true, false},
		"many channels": {lastOf("a", "b", "c"), false, false},
		"a sweep":       {streams.Query{Seq: 1, Batch: sweepPage}, false, false},
	} {
		r := newPaceRig(0)
		r.isSilent, r.hasStalledRoute = true, func() bool { return true }
		if c.isSlow {
			p := r.paceOf(r.stream)
			p.latency, p.answeredAt = slowReadTime, r.now
		}
		r.queueGet(r.stream, c.query, func(streams.Response) {})
		if r.pass(time.Second); len(r.received) > 1 != c.isHedged {
			t.Errorf("%s: got %d requests", name, len(r.received))
		}
	}
}

// TestSlowReadsNeedAResponse verifies that only reads on which a server has worked count as slow.
func TestSlowReadsNeedAResponse(t *testing.T) {
	for cost, want := range map[time.Duration]uint64{slowReadTime / 2: 0, slowReadTime: 1, 2 * streams.ReadTimeout: 1, time.Hour: 0} {
		r := newPaceRig(cost)
		r.queueGet(r.stream, streams.Query{Seq: 1}, func(streams.Response) {})
		r.pass(time.Minute)
		r.acceptReply(r.next) // a further message of the response
		if got := r.SlowReads(); got != want {
			t.Errorf("a response after %v: got %d slow reads, want %d", cost, got, want)
		}
	}
}

// TestSilenceMayMeanNoTable covers a backend that subscribes to all subjects, so that NATS reports no missing responder.
func TestSilenceMayMeanNoTable(t *testing.T) {
	for _, hadTable := range []bool{false, true} {
		r, done := newPaceRig(0), 0
		r.table = func([]byte) streams.Response { return streams.Response{Err: status.ErrReadTimeout} }
		if hadTable {
			r.paceOf(r.stream).tableAt = r.now
		}
		r.lookUp(false, 0, &done)
		if r.pass(lastTimeout); (done == 0) != hadTable {
			t.Errorf("a table has responded before: %v; got %d results from stored messages", hadTable, done)
		}
	}
}
