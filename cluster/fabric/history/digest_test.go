package history

import (
	"encoding/json"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/history/ends"
	"hawser/cluster/fabric/history/index"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

var digestStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func atMillis(ms int) time.Time { return digestStart.Add(time.Duration(ms) * time.Millisecond) }

// logOf returns the log of a leader node that has received messages with the given times, in milliseconds.
// The first has the sequence number 1, and a time of 0 stands for a missed message. Each message's key
// is its sequence number.
func logOf(times []int) *digestLog {
	log := new(digestLog)
	for i, ms := range times {
		if ms > 0 {
			log.add(uint64(i+1), index.Key(i+1), atMillis(ms))
		}
	}
	return log
}

// readTestDigest reads a digest on a simulated clock. The stream contains messages with the given times, of
// which 0 stands for a removed message. If log is nil, no leader node responds.
func readTestDigest(t *testing.T, from Cursor, stored []int, log *digestLog) *Digest {
	now, link := digestStart, new(bus.Link)
	link.SetConnected(true)
	r := newReader(Config{FetchRate: 1000, Now: func() time.Time { return now }}, link)
	r.request = func(g *get) error {
		var a streams.Response
		var q digestRequest
		switch {
		case g.plain == nil:
			if i := slices.IndexFunc(stored[g.request.Seq-1:], func(ms int) bool { return ms > 0 }); i >= 0 {
				seq := g.request.Seq + uint64(i)
				a.Messages = []streams.Message{{Seq: seq, Time: atMillis(stored[seq-1]).Format(time.RFC3339Nano)}}
			}
		case log == nil || json.Unmarshal(g.plain, &q) != nil:
			a.Err = status.ErrNoStream
		default:
			a.Messages = []streams.Message{{Data: log.page(q, 4*digestFieldBytes)}}
		}
		r.Do(func() { r.finishGet(g, a) })
		return nil
	}
	var result *Digest
	q := &digestRead{reader: r, stream: new(Stream), digest: Digest{From: from}, done: func(d *Digest, _ *status.Error) { result = d }}
	first := len(stored)
	if i := slices.IndexFunc(stored, func(ms int) bool { return ms > 0 }); i >= 0 {
		first = i
	}
	q.start(CheckResult{epoch: "e", State: jetstream.StreamState{FirstSeq: uint64(first + 1), LastSeq: uint64(len(stored))}}, nil)
	for ; result == nil; now = now.Add(10 * time.Millisecond) {
		if now.Sub(digestStart) > time.Minute {
			t.Fatal("the read did not end")
		}
		r.step(now)
	}
	return result
}

func TestDigestIsCompleteOnlyIfItListsEveryMessage(t *testing.T) {
	from := cursorAt("e", ends.End{Seq: 2, Nanos: atMillis(2).UnixNano()})
	for name, c := range map[string]struct {
		stored, seen []int // see readTestDigest and logOf
		isComplete   bool
	}{
		"several pages":                     {[]int{1, 2, 3, 4, 5, 6, 7, 8}, []int{1, 2, 3, 4, 5, 6, 7, 8}, true},
		"pauses":                            {[]int{1, 2, 1000, 2000, 2001}, []int{1, 2, 1000, 2000, 2001}, true},
		"log starts after the cursor":       {[]int{1, 2, 3, 4}, []int{0, 0, 3, 4}, true},
		"log is ahead":                      {[]int{1, 2, 3}, []int{1, 2, 3, 4}, true},
		"messages were removed":             {[]int{1, 0, 0, 1000}, []int{1, 2, 3, 1000}, true},
		"stream is empty":                   {[]int{0, 0, 0}, []int{1, 2, 3}, true},
		"no messages and no leader":         {[]int{1, 2}, nil, true},
		"no leader":                         {[]int{1, 2, 3}, nil, false},
		"leader missed the first":           {[]int{1, 2, 3, 4, 5}, []int{1, 2, 0, 4, 5}, false},
		"leader missed one":                 {[]int{1, 2, 3, 4, 5}, []int{1, 2, 3, 0, 5}, false},
		"leader missed the last":            {[]int{1, 2, 3, 4, 5}, []int{1, 2, 3, 4}, false},
		"rewound before the cursor":         {[]int{1}, []int{1, 2}, false},
		"cursor was reused":                 {[]int{1, 1000}, []int{1, 2}, false},
		"cursor was reused and removed":     {[]int{1, 0, 1001}, []int{0, 1000, 1001}, false},
		"end of the log was reused":         {[]int{1, 2, 3, 1000}, []int{1, 2, 3, 4}, false},
		"log continues after lost messages": {[]int{1, 2, 1000, 1001, 1002}, []int{1, 2, 3, 4, 1002}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var log *digestLog
			if c.seen != nil {
				log = logOf(c.seen)
			}
			d, end := readTestDigest(t, from, c.stored, log), uint64(len(c.stored))
			if d.IsComplete != c.isComplete || d.To.Epoch != "e" || d.To.Seq != end {
				t.Fatalf("got complete %v up to %+v, want %v up to %d", d.IsComplete, d.To, c.isComplete, end)
			}
			for seq := from.Seq + 1; d.IsComplete && seq <= end; seq++ {
				newest := map[DigestKey]ends.Change{DigestKey(seq): {}}
				if d.FindNewest(newest); newest[DigestKey(seq)].Seq != seq {
					t.Errorf("got %v, want the message %d", newest, seq)
				}
			}
			if next := readTestDigest(t, d.To, c.stored, nil); !next.IsComplete {
				t.Errorf("the next digest cannot continue from %+v", d.To)
			}
		})
	}
}

func TestDigestAgrees(t *testing.T) {
	times := []int{1, 2, 3, 4}
	d := readTestDigest(t, cursorAt("e", ends.End{Seq: 2, Nanos: atMillis(2).UnixNano()}), times, logOf(times))
	for name, c := range map[string]struct {
		newest, last uint64
		lastMillis   int
		want         bool
	}{
		"idle":                       {0, 1, 1, true},
		"delivered":                  {4, 4, 4, true},
		"missed":                     {4, 1, 1, false},
		"missed the second":          {4, 3, 3, false},
		"reused by another channel":  {0, 4, 4, false},
		"reused by the same channel": {4, 4, 3, false},
	} {
		newest := map[DigestKey]ends.Change{DigestKey(c.newest): {}}
		d.FindNewest(newest)
		if got := d.Agrees(newest[DigestKey(c.newest)], c.last, atMillis(c.lastMillis).Format(time.RFC3339Nano)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestDigestLogsAreBounded(t *testing.T) {
	x := &indexer{streams: map[string]*indexedStream{"a": {}, "b": {}}}
	size := func() int { return len(x.streams["a"].digests.entries) + len(x.streams["b"].digests.entries) }
	for _, e := range x.streams {
		for seq := range uint64(maxDigestEntries + maxDigestEntries/4) {
			e.digests.add(seq+1, 0, digestStart)
		}
		if n := len(e.digests.entries); n > maxDigestEntries {
			t.Errorf("got %d entries in one log, want at most %d", n, maxDigestEntries)
		}
	}
	if x.trimDigestLogs(digestStart); size() == 0 || size() > maxDigestEntries {
		t.Errorf("got %d entries in all logs, want 1 to %d", size(), maxDigestEntries)
	}
	if x.trimDigestLogs(digestStart.Add(digestLogAge + time.Second)); size() != 0 {
		t.Errorf("got %d entries after their expiry, want none", size())
	}
}

// A timedStore has a message for each time in milliseconds, except 0. Each message has its own subject.
type timedStore []int

func (s timedStore) Bounds() (first, last uint64, lastNanos int64) {
	return 1, uint64(len(s)), atMillis(s[len(s)-1]).UnixNano()
}

func (timedStore) DroppedUntil() int64 { return 0 }

func (timedStore) Limit() int { return 1 }

func (s timedStore) Scan(from uint64, visit func(string, uint64, int64, int) bool) error {
	for seq := from; seq <= uint64(len(s)); seq++ {
		if ms := s[seq-1]; ms > 0 && !visit(strconv.Itoa(ms), seq, atMillis(ms).UnixNano(), 0) {
			break
		}
	}
	return nil
}

func TestDigestFromTables(t *testing.T) {
	for name, c := range map[string]struct {
		replicas []timedStore // they respond in this order, and the last one from then on
		want     []uint64     // nil if the digest is incomplete
	}{
		"several pages":                 {[]timedStore{{1, 2, 3, 4, 5}}, []uint64{3, 4, 5}},
		"a lagging replica":             {[]timedStore{{1, 2, 3}, {1, 2, 3, 4}}, []uint64{3, 4}},
		"an older second page":          {[]timedStore{{1, 2, 0, 4, 5}, {1, 2, 3, 4}, {1, 2, 0, 4, 5}}, []uint64{4, 5}},
		"cursor was displaced":          {[]timedStore{{1, 0, 3, 4}}, []uint64{3, 4}},
		"cursor was reused":             {[]timedStore{{1, 1000, 1001, 1002}}, nil},
		"cursor was reused and removed": {[]timedStore{{1000, 0, 1002, 1003}}, nil},
	} {
		r, requests := newPaceRig(0), 0
		r.table = func(request []byte) streams.Response {
			table := ends.NewTable(c.replicas[min(requests, len(c.replicas)-1)])
			if isCurrent, err := table.CatchUp(); !isCurrent {
				t.Fatal(err)
			}
			requests++
			return streams.Response{Messages: []streams.Message{{Data: table.Respond(request, 0)}}}
		}
		var d *Digest
		q := &digestRead{reader: r.Reader, stream: r.stream, done: func(result *Digest, _ *status.Error) { d = result }}
		q.digest.From = cursorAt("e", ends.End{Seq: 2, Nanos: atMillis(2).UnixNano()})
		check := CheckResult{epoch: "e"}
		check.State.FirstSeq, check.State.LastSeq = 1, 4
		q.start(check, nil)
		r.pass(time.Second)
		var got []uint64
		for _, change := range d.changes {
			got = append(got, change.Seq)
		}
		if d.IsComplete != (c.want != nil) || !slices.Equal(got, c.want) {
			t.Errorf("%s: got complete %v with %v, want %v", name, d.IsComplete, got, c.want)
		}
	}
}
