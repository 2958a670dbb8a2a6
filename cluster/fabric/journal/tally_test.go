package journal

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"hawser/cluster/fabric/journal/losses"
	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestTally verifies that a node that has followed the journal and a node that starts later count the same.
func TestTally(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, j := accountNode(t, url, "n1", nil)
	_, dead := accountNode(t, url, "n2", nil)
	j.Begin(1)
	dead.Begin(1)
	shut := func(session string, code cause.Code, end cause.End) {
		ticket, r := connect(t, j, session), closeRecord(session, code)
		r.End = uint32(end)
		j.RecordClose(ticket, r)
	}
	expect := func(reader *Journal, want map[cause.Code]int, wantLost int) {
		t.Helper()
		natstest.Eventually(t, "all records are written", func() bool { return j.Stats().Pending == 0 })
		err := reader.Tally().Refresh(t.Context())
		got := reader.Tally().Figures(time.Now(), time.Hour)
		_, lost, _ := reader.Tally().Losses(time.Now().Add(-time.Hour))
		if err != nil || !maps.Equal(got.Causes, want) || lost != wantLost {
			t.Fatalf("got %+v and %d losses, %v, want %v and %d", got, lost, err, want, wantLost)
		}
	}
	shut("network", cause.PeerLost, cause.EndReset)
	shut("logged out", cause.TokenExpired, cause.EndNode)
	shut("moved by itself", cause.Moved, cause.EndClose)
	shut("did not move", cause.Moved, cause.EndNode)
	expect(j, map[cause.Code]int{cause.Moved: 1}, 1)

	connect(t, dead, "lost")
	die(dead)
	if n, err := j.Seal(t.Context(), Segment{"n2", 1}); n != 1 || err != nil {
		t.Fatalf("seal: got %d, %v, want 1 closed", n, err)
	}
	want := map[cause.Code]int{cause.Moved: 1, cause.NodeLost: 1}
	expect(j, want, 2)
	_, later := accountNode(t, url, "n3", nil)
	expect(later, want, 2)
	if got := j.Tally().Figures(time.Now().Add(RateWindow+time.Minute), RateWindow); got.Disconnects != 0 {
		t.Errorf("got %+v for a later period, want no disconnects", got)
	}
}

// script feeds batches to totals. Its times are relative to the start of the totals.
type script struct {
	*totals
	opened, closed map[Segment]uint64
}

func newScript() *script {
	return &script{newTotals(time.Unix(1_800_000_000, 0)), map[Segment]uint64{}, map[Segment]uint64{}}
}

// write adds one batch with the given records. A batch of node_lost records seals its segment.
func (s *script) write(c Segment, at time.Duration, records ...*clusterv1.JournalRecord) {
	now := s.since.Add(at)
	b := &clusterv1.JournalBatch{Node: c.Node, Incarnation: c.Incarnation, TimeMs: now.UnixMilli(),
		State: clusterv1.JournalState_JOURNAL_STATE_OPEN, Records: records}
	for _, r := range records {
		r.TimeMs, r.Kind = now.UnixMilli(), clusterv1.JournalKind_JOURNAL_KIND_OPEN
		if r.GetCause() == 0 {
			s.opened[c]++
			continue
		}
		s.closed[c]++
		r.Kind, r.Conn = clusterv1.JournalKind_JOURNAL_KIND_CLOSE, s.closed[c]
		if cause.Code(r.GetCause()) == cause.NodeLost {
			b.State = clusterv1.JournalState_JOURNAL_STATE_SEALED
		}
	}
	b.Opened, b.Closed = s.opened[c], s.closed[c]
	s.add(b, now)
}

func resumeRecord(session string) *clusterv1.JournalRecord {
	r := openRecord(session)
	r.Resumed, r.Generation = true, 2
	return r
}

func TestFiguresOfACrash(t *testing.T) {
	s, dead, alive := newScript(), Segment{"n1", 1}, Segment{"n2", 1}
	var lost []*clusterv1.JournalRecord
	for i := range 100 {
		s.write(dead, 0, openRecord(fmt.Sprint(i)))
		s.write(alive, 0, openRecord(fmt.Sprint("bystander", i)))
		lost = append(lost, closeRecord(fmt.Sprint(i), cause.NodeLost))
	}
	const crash = 10 * time.Minute
	for i := range 100 {
		s.write(alive, crash+time.Duration(i)*10*time.Millisecond, resumeRecord(fmt.Sprint(i)))
	}
	s.write(dead, crash+7*time.Second, lost...)

	near := func(got, want float64) bool { return math.Abs(got-want) <= want/50 }
	f := s.figures(s.since.Add(-time.Hour), s.since.Add(50*time.Minute))
	if f.Since != s.since || f.Disconnects != 100 || f.Reconnects != 100 || !near(f.MeanConnections, 200) ||
		!near(f.Rate, 0.05) || !near(f.ReconnectP50.Seconds(), 0.49) || !near(f.ReconnectP99.Seconds(), 0.98) {
		t.Errorf("got %+v, want 100 of 200 connections in ten windows, which return within a second", f)
	}
	if f := s.figures(s.since.Add(time.Hour), s.since.Add(2*time.Hour)); f.Rate != 0 || f.MeanConnections != 200 {
		t.Errorf("got %+v for an hour without records, want 200 connections", f)
	}

}

// TestCrashPrecedesTheHandshakes covers clients that all need as long to return, because their handshakes share a CPU.
func TestCrashPrecedesTheHandshakes(t *testing.T) {
	s, dead := newScript(), Segment{"n1", 1}
	prompt, pooled := resumeRecord("prompt"), resumeRecord("pooled")
	prompt.LivedMs, pooled.LivedMs = 100, 4000
	s.write(dead, 0, openRecord("prompt"), openRecord("pooled"))
	s.write(Segment{"n2", 1}, time.Minute, prompt, pooled)
	s.write(dead, 2*time.Minute, closeRecord("prompt", cause.NodeLost), closeRecord("pooled", cause.NodeLost))
	if f := s.figures(s.since, s.since.Add(time.Hour)); f.Reconnects != 2 || f.ReconnectP99 != 100*time.Millisecond {
		t.Errorf("got %+v, want two reconnects after 100ms", f)
	}
}

// TestFiguresOfAHang lets a node return after its connections were recorded as lost. A client that has waited for it
// was not disconnected, but one that has resumed elsewhere was, whatever the node makes of its old socket.
func TestFiguresOfAHang(t *testing.T) {
	s, hung, back := newScript(), Segment{"n1", 1}, Segment{"n1", 2}
	sessions := []string{"waits", "leaves", "leaves and is corrected", "left before"}
	var lost []*clusterv1.JournalRecord
	for _, session := range sessions {
		s.write(hung, 0, openRecord(session))
		lost = append(lost, closeRecord(session, cause.NodeLost))
	}
	s.write(Segment{"n2", 1}, 5*time.Second, resumeRecord(sessions[1]), resumeRecord(sessions[3]))
	s.write(hung, 7*time.Second, lost...)
	s.write(Segment{"n2", 1}, 9*time.Second, resumeRecord(sessions[2]))

	amendments := []*clusterv1.JournalRecord{openRecord(sessions[0]), openRecord(sessions[1]),
		closeRecord(sessions[2], cause.Replaced), closeRecord(sessions[3], cause.ClientClosed)}
	amended := map[connKey]*clusterv1.JournalRecord{}
	for i, r := range amendments {
		r.PriorIncarnation, r.PriorConn = 1, uint64(i+1)
		amended[connKey{hung, r.GetPriorConn()}] = r
	}
	s.write(back, time.Minute, amendments[:2]...)
	now := s.since.Add(time.Minute)
	for i, at := range []time.Time{now, s.since.Add(time.Second)} {
		amendments[2+i].Kind, amendments[2+i].TimeMs = clusterv1.JournalKind_JOURNAL_KIND_CLOSE, at.UnixMilli()
	}
	s.add(&clusterv1.JournalBatch{Node: "n1", Incarnation: 2, TimeMs: now.UnixMilli(), Opened: 2,
		State: clusterv1.JournalState_JOURNAL_STATE_OPEN, Corrections: amendments[2:]}, now)

	_, total, _ := s.lossesSince(s.since)
	charted := (&Tally{totals: s.totals}).CrashCloses(5 * time.Second)
	f := s.figures(s.since, s.since.Add(time.Hour))
	if f.Disconnects != 2 || total != 2 || charted[s.since.Add(5*time.Second).Unix()] != 4 {
		t.Errorf("got %d disconnects, %d losses and the chart %v, want 2, 2 and an unchanged 4",
			f.Disconnects, total, charted)
	}

	for i, want := range [][]cause.Code{{cause.Replaced}, {cause.NodeLost}, {cause.NodeLost}, {cause.ClientClosed}} {
		found := []SessionRecord{{Segment: hung, Record: lost[i]}}
		if i > 0 {
			resumed := resumeRecord(sessions[i])
			resumed.TimeMs = s.since.Add(5 * time.Second).UnixMilli()
			found = append(found, SessionRecord{Segment: Segment{"n2", 1}, Record: resumed})
		}
		if i < 2 { // the restored connection ends later
			end := closeRecord(sessions[i], cause.Replaced)
			end.Kind = clusterv1.JournalKind_JOURNAL_KIND_CLOSE
			found = append(found, SessionRecord{Segment: back, Record: amendments[i]}, SessionRecord{Segment: back, Record: end})
		}
		var got []cause.Code
		for _, h := range amendHistory(found, amended) {
			if IsClose(h) {
				got = append(got, cause.Code(h.Record.GetCause()))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the history of the client that %s has the closes %v, want %v", sessions[i], got, want)
		}
	}
}

// TestReconnectFollowsOnlyADisconnect also verifies that the time starts at the close record of a living node.
func TestReconnectFollowsOnlyADisconnect(t *testing.T) {
	s, c := newScript(), Segment{"n1", 1}
	unestablished := closeRecord("unestablished", cause.Overload)
	unestablished.Unestablished = true
	s.write(c, 0, openRecord("drained"), openRecord("tunnel"), openRecord("unestablished"))
	s.write(c, time.Second, closeRecord("drained", cause.Shutdown), closeRecord("tunnel", cause.PeerLost), unestablished)
	s.write(c, 1100*time.Millisecond, resumeRecord("drained"))
	s.write(c, time.Minute, resumeRecord("tunnel"))
	f := s.figures(s.since, s.since.Add(time.Hour))
	if f.Disconnects != 1 || f.Reconnects != 1 || f.ReconnectP99 != 100*time.Millisecond {
		t.Errorf("got %+v, want one disconnect with a reconnect after 100ms", f)
	}
}

func TestTotalsAreBounded(t *testing.T) {
	s, c := newScript(), Segment{"n1", 1}
	const connections = 3 * maxUnpaired
	for i := range connections {
		id := fmt.Sprint(i)
		s.write(c, time.Duration(i)*time.Millisecond, resumeRecord("other"+id), closeRecord(id, cause.Overload))
	}
	lost, total, _ := s.lossesSince(s.since)
	p := s.resumes
	waiting := len(p.resumes.newer) + len(p.resumes.older) + len(p.disconnects.newer) + len(p.disconnects.older)
	if total != connections || len(lost) > 2*losses.MaxLosses || waiting > 4*maxUnpaired {
		t.Errorf("got %d losses, of which %d are listed, and %d unpaired records", total, len(lost), waiting)
	}
	s.expire(s.since.Add(time.Hour))
	if n := len(s.slots) + len(s.minutes) + len(s.lost); n != 0 {
		t.Errorf("%d entries remain after they have expired", n)
	}
}
