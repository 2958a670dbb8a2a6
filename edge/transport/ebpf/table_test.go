package ebpf

import (
	"slices"
	"testing"
	"time"

	"hawser/proto/cause"
)

// TestTable verifies that failures and accounts are matched in either order, and that both
// are removed when they expire.
func TestTable(t *testing.T) {
	var joined table
	now := time.Unix(1000, 0)
	joined.watch(1, "a", now)
	joined.watch(2, "b", now)
	joined.recordFailure(event{3, cause.BreakUnread}, now)
	joined.recordFailure(event{1, cause.BreakAborted}, now.Add(matchWindow/2))
	joined.recordFailure(event{1, cause.BreakDestroyed}, now.Add(matchWindow/2))
	joined.recordFailure(event{4, cause.BreakReset}, now.Add(matchWindow/2))
	joined.watch(3, "c", now.Add(matchWindow/2))
	if got, more := joined.removeExpired(now.Add(matchWindow-1), nil); len(got) > 0 || more {
		t.Errorf("before its time: got %v, %v", got, more)
	}
	want := []match{{"a", cause.BreakDestroyed}, {"c", cause.BreakUnread}}
	if got, more := joined.removeExpired(now.Add(matchWindow), nil); !slices.Equal(got, want) || more {
		t.Errorf("got %v, %v, want %v", got, more, want)
	}
	want = []match{{nil, cause.BreakReset}}
	if got, _ := joined.removeExpired(now.Add(2*matchWindow), nil); !slices.Equal(got, want) {
		t.Errorf("got %v, want the break without an account", got)
	}
	if joined.sockets != nil || joined.expiries != nil {
		t.Errorf("an empty table holds %d sockets and %d turns", len(joined.sockets), len(joined.expiries))
	}
}

// TestTable_Full verifies that a full table rejects new sockets but still updates the
// existing ones.
func TestTable_Full(t *testing.T) {
	var full table
	now := time.Unix(1000, 0)
	for socket := range uint64(maxSockets) {
		if !full.watch(socket, "a", now) {
			t.Fatalf("no room for socket %d", socket)
		}
	}
	if full.watch(maxSockets, "a", now) || full.recordFailure(event{maxSockets, cause.BreakReset}, now) {
		t.Error("there is room beyond the limit")
	}
	if !full.recordFailure(event{7, cause.BreakReset}, now) {
		t.Error("a socket that is known has no room for its break")
	}
	settled := 0
	for more := true; more; settled++ {
		var broken []match
		if broken, more = full.removeExpired(now.Add(matchWindow), nil); settled == 0 && len(broken) != 1 {
			t.Errorf("got %v, want the one that broke", broken)
		}
	}
	if settled < maxSockets/batchSize {
		t.Errorf("%d sockets in %d steps: want at most %d in each", maxSockets, settled, batchSize)
	}
}

// TestDecisive verifies that rootCause returns the first failure, unless the second failure
// explains the first.
func TestDecisive(t *testing.T) {
	for _, c := range []struct{ first, second, want cause.Break }{
		{cause.BreakNone, cause.BreakReset, cause.BreakReset},
		{cause.BreakKeepalive, cause.BreakUnacked, cause.BreakKeepalive},
		{cause.BreakAborted, cause.BreakDestroyed, cause.BreakDestroyed},
		{cause.BreakAborted, cause.BreakUnacked, cause.BreakKeepalive}, // before Linux 6.12
		{cause.BreakAborted, cause.BreakReset, cause.BreakAborted},
	} {
		if got := rootCause(c.first, c.second); got != c.want {
			t.Errorf("%v, then %v: got %v, want %v", c.first, c.second, got, c.want)
		}
	}
}
