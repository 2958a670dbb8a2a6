package webhook

import (
	"fmt"
	"strings"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestMembers follows the members of a channel through moves, reconnects and a node failure.
// The grace period is 5 seconds.
func TestMembers(t *testing.T) {
	type entries = []*clusterv1.JournalMember
	enter := func(session, user string) *clusterv1.JournalMember {
		return &clusterv1.JournalMember{Tenant: "demo", Channel: "room.1", Session: session, User: user, GraceMs: 5000}
	}
	end := func(session, user string, graceMs int64) *clusterv1.JournalMember {
		m := enter(session, user)
		m.Ended, m.GraceMs = true, graceMs
		return m
	}
	s := newMembers([]string{"room.*"})
	for _, step := range []struct {
		name    string
		second  int64
		node    string
		entries entries
		fenced  bool
		want    string
	}{
		{"first session", 0, "n1", entries{enter("a1", "ann"), {Tenant: "demo", Channel: "news", Session: "a1"}}, false, "member.joined a1 true"},
		{"second session", 0, "n2", entries{enter("a2", "ann")}, false, "member.joined a2 false"},
		{"repeated entry", 0, "n2", entries{enter("a2", "ann"), end("unknown", "ann", 0)}, false, ""},
		{"move", 1, "n2", entries{enter("a1", "ann")}, false, ""},
		{"old connection ends", 1, "n1", entries{end("a1", "ann", 5000)}, false, ""},
		{"connection lost", 10, "n2", entries{end("a1", "ann", 5000)}, false, ""},
		{"reconnect", 14, "n1", entries{enter("a1", "ann")}, false, ""},
		{"lost again", 14, "n1", entries{end("a1", "ann", 5000)}, false, ""},
		{"first grace period ends", 15, "n3", nil, false, ""},
		{"second grace period ends", 19, "n3", nil, false, "member.left a1 false"},
		{"one session replaces another", 20, "n2", entries{end("a2", "ann", 0), enter("a3", "ann")}, false, "member.joined a3 false, member.left a2 false"},
		{"anonymous", 20, "n2", entries{enter("x", "")}, false, "member.joined x true"},
		{"node fails", 30, "n2", nil, true, ""},
		{"one session resumes", 34, "n1", entries{enter("x", "")}, false, ""},
		{"the other does not", 35, "n3", nil, false, "member.left a3 true"},
		{"unsubscribe", 36, "n1", entries{end("x", "", 0)}, false, "member.left x true"},
	} {
		b := &clusterv1.JournalBatch{Node: step.node, Incarnation: 1, TimeMs: 1000 * step.second, Members: step.entries}
		if step.fenced {
			b.State = clusterv1.JournalState_JOURNAL_STATE_FENCED
		}
		var got []string
		for _, c := range s.add(b) {
			got = append(got, fmt.Sprint(c.kind, " ", c.entry.GetSession(), " ", c.alone))
		}
		if text := strings.Join(got, ", "); text != step.want {
			t.Errorf("%s: got %q, want %q", step.name, text, step.want)
		}
	}
	if n := len(s.all) + len(s.hosted) + len(s.sessions) + len(s.expiries); n > 0 {
		t.Errorf("%d entries remain after all members have left", n)
	}
}

// TestMemberEventsAreOptIn verifies that a receiver gets only the member events that it lists.
func TestMemberEventsAreOptIn(t *testing.T) {
	b := &clusterv1.JournalBatch{Node: "n1", Members: []*clusterv1.JournalMember{
		{Tenant: "demo", Channel: "room.1", Session: "s", User: "ann", Claims: []byte(`{"name":"Ann"}`), Data: []byte(`[1]`)}}}
	for events, want := range map[string]string{
		"":           "",
		MemberLeft:   "",
		MemberJoined: `{"tenant":"demo","channel":"room.1","session":"s","user":"ann","claims":{"name":"Ann"},"data":[1],"first":true}}`,
	} {
		got := ""
		for c := range newEventReader(Receiver{Events: strings.Fields(events), Channels: []string{">"}}).read(1, b) {
			_, got, _ = strings.Cut(string(c.build().body), `"data":`)
		}
		if got != want {
			t.Errorf("events %q: got %s, want %s", events, got, want)
		}
	}
}
