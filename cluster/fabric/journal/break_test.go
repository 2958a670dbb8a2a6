package journal

import (
	"testing"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
)

// TestExplain verifies that a TCP failure appears only in the history of the affected
// session, and that the journal stays consistent.
func TestExplain(t *testing.T) {
	s := journalServer(t)
	_, j := accountNode(t, s.ClientURL(), "n1", nil)
	j.Begin(1)
	tickets := map[string]*Ticket{}
	for _, session := range []string{"broken", "behind", "whole"} {
		tickets[session] = connect(t, j, session)
	}
	j.RecordBreak(tickets["behind"], cause.BreakUnread) // happens when many records are queued ahead of the close
	for session, ticket := range tickets {
		j.RecordClose(ticket, closeRecord(session, cause.Kicked))
	}
	j.RecordBreak(tickets["broken"], cause.BreakUnread)
	told := func(session string) (how []cause.Break) {
		found, _, err := j.SessionHistory(t.Context(), "acme", session)
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range found {
			how = append(how, h.Break)
		}
		return how
	}
	for _, session := range []string{"broken", "behind"} {
		natstest.Eventually(t, "the journal has the break of "+session, func() bool {
			how := told(session)
			return len(how) == 2 && how[0] == cause.BreakNone && how[1] == cause.BreakUnread
		})
	}
	if how := told("whole"); len(how) != 2 || how[1] != cause.BreakNone {
		t.Errorf("another connection: got %v, want no break", how)
	}
	all, err := j.Audit(t.Context())
	if err != nil || len(all) != 1 || len(all[0].Faults) > 0 {
		t.Errorf("the audit: got %v, %v, want one account without faults", all, err)
	}
	j.Begin(2)
	j.RecordBreak(tickets["whole"], cause.BreakUnread)
	if n := j.Stats().Unexplained; n != 1 {
		t.Errorf("%d breaks of an earlier segment were dropped, want 1", n)
	}
}
