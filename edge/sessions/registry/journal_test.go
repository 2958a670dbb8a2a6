package registry

import (
	"strings"
	"testing"

	"hawser/cluster/fabric/journal"
	"hawser/cluster/ring"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

func TestAuditNamesWhatIsWrong(t *testing.T) {
	view := ring.NewView(&clusterv1.State{Nodes: []*clusterv1.Node{
		{Id: "n1", Incarnation: 2, State: clusterv1.NodeState_NODE_STATE_ACTIVE}}})
	live := &journal.SegmentReport{Segment: journal.Segment{Node: "n1", Incarnation: 2}, State: "open", Opened: 5, Closed: 2, Causes: map[string]uint64{"moved": 2}}
	dead := &journal.SegmentReport{Segment: journal.Segment{Node: "n1", Incarnation: 1}, State: "open", Opened: 3, Closed: 1}
	if a := auditOf([]*journal.SegmentReport{live}, view); !a.Exact || a.Open != 3 || a.Causes["moved"] != 2 {
		t.Errorf("got %+v, want it exact with 3 open", a)
	}
	a := auditOf([]*journal.SegmentReport{dead, live}, view)
	if a.Exact || len(a.Problems) != 1 || !strings.Contains(a.Problems[0], "n1/1 has failed") {
		t.Errorf("got %+v, want the lost one named", a)
	}
	dead.State, dead.Closed, dead.Forgotten = "sealed", 2, 1
	a = auditOf([]*journal.SegmentReport{dead, live}, view)
	if a.Exact || a.Forgotten != 1 || !strings.Contains(a.Problems[0], "journal.age") {
		t.Errorf("got %+v, want what was forgotten", a)
	}
}

func TestAutopsyInWords(t *testing.T) {
	const open, closed = clusterv1.JournalKind_JOURNAL_KIND_OPEN, clusterv1.JournalKind_JOURNAL_KIND_CLOSE
	first, second := journal.Segment{Node: "n1", Incarnation: 1}, journal.Segment{Node: "n2", Incarnation: 1}
	story := []journal.SessionRecord{
		{Segment: first, Writer: "n1", Record: &clusterv1.JournalRecord{Kind: open, Conn: 1, Remote: "192.0.2.1", ClientName: "app", ClientVersion: "2"}},
		{Segment: second, Writer: "n2", Record: &clusterv1.JournalRecord{Kind: open, Conn: 1, Resumed: true, From: "n1"}},
		{Segment: first, Writer: "n2", Record: &clusterv1.JournalRecord{Kind: closed, Conn: 1, Cause: uint32(cause.NodeLost)}},
	}
	for i, want := range []string{"opened on n1 from 192.0.2.1 with app 2", "moved from n1 to n2, connecting from an unknown address with an unnamed client",
		"closed on n1: " + cause.Of(cause.NodeLost).Sentence + " Recorded by n2."} {
		if got := entryOf(story[i]).Text; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got, want := summarizeSession(story), "2 connections, 1 lost in a node failure; the session is connected to n2."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := summarizeSession([]journal.SessionRecord{story[0], story[2]}); !strings.Contains(got, "it is not known how the session ended, because the cluster lost contact with n1") {
		t.Errorf("got %q, want no claim about the end", got)
	}
	corrected := journal.SessionRecord{Segment: first, Writer: "n1", Corrected: true, Record: &clusterv1.JournalRecord{Kind: closed, Conn: 1, Cause: uint32(cause.Moved)}}
	if got := entryOf(corrected).Text; !strings.Contains(got, "corrected the record") {
		t.Errorf("got %q, want the correction", got)
	}
	story = append(story, journal.SessionRecord{Segment: second, Writer: "n2", Record: &clusterv1.JournalRecord{Kind: closed, Conn: 1, Cause: uint32(cause.Kicked)}})
	if got := summarizeSession(story); !strings.Contains(got, "the session ended at 1970-01-01T00:00:00Z: kicked.") {
		t.Errorf("got %q, want its end", got)
	}
}

// TestEndInWords verifies that the generic description of peer_lost is replaced by a
// specific description when more is known.
func TestEndInWords(t *testing.T) {
	for _, c := range []struct {
		code cause.Code
		end  cause.End
		want string
	}{
		{cause.PeerLost, cause.EndUnknown, cause.Of(cause.PeerLost).Sentence}, // recorded by an older node
		{cause.PeerLost, cause.EndReset, cause.EndReset.Of().Sentence},
		{cause.Shutdown, cause.EndNode, cause.Of(cause.Shutdown).Sentence},
		{cause.PongTimeout, cause.EndUnacked, cause.Of(cause.PongTimeout).Sentence + " " + cause.EndUnacked.Of().Sentence},
	} {
		e := entryOf(journal.SessionRecord{Segment: journal.Segment{Node: "n1"}, Writer: "n1", Record: &clusterv1.JournalRecord{
			Kind: clusterv1.JournalKind_JOURNAL_KIND_CLOSE, Cause: uint32(c.code), End: uint32(c.end)}})
		if want := "closed on n1: " + c.want; e.Text != want {
			t.Errorf("got %q, want %q", e.Text, want)
		}
	}
}
