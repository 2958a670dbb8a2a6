package history

import (
	"slices"
	"testing"
)

// TestTenantsTakeTurns verifies that one tenant's backlog of fetches does not delay another
// tenant's page, and that a tenant's own fetches precede its pages.
func TestTenantsTakeTurns(t *testing.T) {
	var ts turns
	ts.addPage(&page{query: pageQuery{subject: "hw.pub.busy.page", channel: "page"}})
	for _, channel := range []string{"a", "b.c", "d"} {
		ts.addFetch(&fetch{subject: "hw.pub.busy." + channel, channel: channel})
	}
	ts.addPage(&page{query: pageQuery{subject: "hw.pub.quiet.room", channel: "room"}})
	var got []string
	for f, p := ts.next(); f != nil || p != nil; f, p = ts.next() {
		if f != nil {
			got = append(got, f.channel)
		} else {
			got = append(got, p.query.channel)
		}
	}
	if want := []string{"a", "room", "b.c", "d", "page"}; !slices.Equal(got, want) {
		t.Errorf("order: got %v, want %v", got, want)
	}
	if ts.Keys() != 0 || ts.fetches() != 0 {
		t.Errorf("got %d queues and %d fetches after the last read, want none", ts.Keys(), ts.fetches())
	}
}
