package journal

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestHistoryOfAUsedJournal verifies that a recent session or user costs as many messages in a long journal as
// in a short one, and that an old one is still found.
func TestHistoryOfAUsedJournal(t *testing.T) {
	_, j := accountNode(t, journalServer(t).ClientURL(), "n1", nil)
	j.Begin(1)
	visit := func(session string) {
		ticket, r := connect(t, j, session), closeRecord(session, cause.PeerLost)
		r.User = "u-" + session
		j.RecordClose(ticket, r)
		natstest.Eventually(t, "the visit is written", func() bool { return j.Stats().Pending == 0 })
	}
	visit("old")
	filler, err := proto.Marshal(&clusterv1.JournalBatch{Node: "n2", Incarnation: 1, TimeMs: time.Now().UnixMilli(),
		Records: []*clusterv1.JournalRecord{closeRecord("other", cause.ClientClosed)}})
	for i := 0; err == nil && i < 20*firstSearch; i++ {
		_, err = j.api.Publish(t.Context(), j.subjectOf("n2", 1), filler)
	}
	if err != nil {
		t.Fatal(err)
	}
	visit("recent")
	for _, session := range []string{"recent", "old"} {
		before := j.link.Connection.Stats().InMsgs
		found, _, err := j.SessionHistory(t.Context(), "acme", session)
		if err != nil || len(found) != 2 {
			t.Errorf("session %s: got %v, %v, want its open and its close", session, found, err)
		}
		h, err := j.UserHistory(t.Context(), "acme", "u-"+session, time.Time{})
		if err != nil || len(h.Records) != 2 {
			t.Errorf("user of %s: got %v, %v, want an open and a close", session, h, err)
		}
		if read := j.link.Connection.Stats().InMsgs - before; session == "recent" && read > 3*firstSearch {
			t.Errorf("two lookups of a recent session received %d messages, want about %d", read, 2*firstSearch)
		}
	}
	for tenant, since := range map[string]time.Time{"other": {}, "acme": time.Now().Add(time.Hour)} {
		if h, err := j.UserHistory(t.Context(), tenant, "u-recent", since); err != nil || len(h.Records) != 0 {
			t.Errorf("tenant %s since %v: got %v, %v, want no records", tenant, since, h, err)
		}
	}
}

// TestCorrectUnwritten verifies that a saved close record replaces only the node_lost record of its connection.
func TestCorrectUnwritten(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, stopped := accountNode(t, url, "n1", nil)
	stopped.Begin(1)
	written, unwritten := connect(t, stopped, "written"), connect(t, stopped, "unwritten")
	stopped.RecordClose(written, closeRecord("written", cause.ClientClosed))
	natstest.Eventually(t, "the close is written", func() bool { return stopped.Stats().Pending == 0 })
	die(stopped)
	stopped.RecordClose(written, closeRecord("written", cause.Shutdown)) // as if its acknowledgement were lost
	stopped.RecordClose(unwritten, closeRecord("unwritten", cause.Shutdown))

	_, j := accountNode(t, url, "n1", nil)
	j.Begin(2)
	if err := j.Correct(t.Context(), stopped.Unwritten()); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the correction is written", func() bool { return len(audit(t, j)) == 2 })
	wantAccount(t, j, Segment{"n1", 1}, "sealed", 2, 2, map[string]uint64{"client_closed": 1, "shutdown": 1})
	err := j.Tally().Refresh(t.Context())
	if f := j.Tally().Figures(time.Now(), time.Hour); err != nil || f.Disconnects != 1 || f.Causes[cause.Shutdown] != 1 {
		t.Errorf("got %+v, %v, want one shutdown", f, err)
	}
}
