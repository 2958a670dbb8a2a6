package journal

import (
	"testing"
	"time"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
)

// TestAmendments evicts a running node twice. It verifies the records of connections that
// survive, move to another node or are really lost.
func TestAmendments(t *testing.T) {
	url := journalServer(t).ClientURL()
	_, evicted := accountNode(t, url, "n1", nil)
	_, leader := accountNode(t, url, "n2", nil)
	began := time.Now()
	evict := func(incarnation uint64, want int) {
		t.Helper()
		natstest.Eventually(t, "all is written", func() bool { return evicted.Stats().Pending == 0 })
		if n, err := leader.Seal(t.Context(), Segment{"n1", incarnation}); n != want || err != nil {
			t.Fatalf("seal: got %d, %v, want %d closed", n, err, want)
		}
		evicted.Begin(incarnation + 1)
	}
	evicted.Begin(1)
	stays, moves, lost := connect(t, evicted, "stays"), connect(t, evicted, "moves"), connect(t, evicted, "lost")
	evict(1, 3)
	evicted.RecordClose(moves, closeRecord("moves", cause.Moved))
	evicted.RecordClose(lost, closeRecord("lost", cause.PeerLost))
	evicted.Restore(stays, openRecord("stays"))
	evicted.Restore(stays, openRecord("stays")) // has no effect
	wantAccount(t, leader, Segment{"n1", 1}, "sealed", 3, 3, map[string]uint64{"node_lost": 0, "restored": 1, "moved": 1, "peer_lost": 1})
	wantAccount(t, leader, Segment{"n1", 2}, "open", 1, 0, nil)
	evict(2, 1)
	evicted.Restore(stays, openRecord("stays"))
	evicted.RecordClose(stays, closeRecord("stays", cause.ClientClosed))
	wantAccount(t, leader, Segment{"n1", 3}, "open", 1, 1, map[string]uint64{"client_closed": 1})

	for session, want := range map[string]cause.Code{"stays": cause.ClientClosed, "moves": cause.Moved, "lost": cause.PeerLost} {
		found, _, err := leader.SessionHistory(t.Context(), "acme", session)
		if err != nil || len(found) != 2 {
			t.Fatalf("%s: got %v, %v, want one open and one close", session, found, err)
		}
		opened, closed := found[0], found[1]
		if cause.Code(closed.Record.GetCause()) != want || closed.Corrected != (session != "stays") ||
			closed.Segment != opened.Segment || closed.Record.GetConn() != opened.Record.GetConn() {
			t.Errorf("%s: got %+v after %+v, want the same connection closed as %v", session, closed, opened, want)
		}
	}
	if losses, total, _, err := leader.Losses(t.Context(), At(began.Add(-time.Minute))); err != nil || len(losses) != 1 || total != 1 {
		t.Errorf("got losses %v, %d in all, %v, want only the connection that was lost", losses, total, err)
	}
}
