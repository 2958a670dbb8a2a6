package journal

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestMemberEntries verifies which changes to members are written, and when.
func TestMemberEntries(t *testing.T) {
	const budget = 4
	var s members
	record := func(session, data string, ended bool) bool {
		return s.record(&clusterv1.JournalMember{Channel: "room", Session: session, Data: []byte(data), Ended: ended}, budget)
	}
	expect := func(step, want string) {
		t.Helper()
		var got []string
		for _, m := range s.takeDue() {
			got = append(got, fmt.Sprintf("%s:%s:%v", m.GetSession(), m.GetData(), m.GetEnded()))
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %q", step, got, want)
		}
	}
	record("a", "1", false)
	record("brief", "", false)
	record("brief", "", true)
	expect("joins", "a:1:false")
	record("a", "2", false)
	expect("a change to the data", "")
	s.startSegment()
	expect("a new segment", "a:2:false")
	record("a", "3", true)
	s.undoTakeDue(s.takeDue())
	expect("a leave after a failed write", "a:3:true")
	record("a", "4", false)
	expect("the third change", "a:4:false")
	record("a", "4", true)
	expect("the fourth change", "a:4:true")
	if !record("a", "5", false) || record("b", "", false) {
		t.Error("the budget must delay only the session that has used it up")
	}
	expect("over budget", "b::false")
	s.renewBudgets(time.Now())
	expect("a renewed budget", "a:5:false")
	record("a", "", true)
	record("b", "", true)
	expect("leaves", "a::true b::true")
	if n := len(s.all) + len(s.due) + len(s.deferred); n > 0 {
		t.Errorf("%d entries remain after all members have left", n)
	}
}
