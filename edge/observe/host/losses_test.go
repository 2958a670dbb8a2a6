package host

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/journal/losses"
	"hawser/proto/cause"
	"hawser/proto/support/conditions"
)

// TestLossWatch verifies that a group of losses is announced once, and that a message is
// logged when the losses stop.
func TestLossWatch(t *testing.T) {
	var text bytes.Buffer
	var told []string
	var lost []losses.Loss
	var failed error
	w := &Losses{Largest: new(atomic.Int64), Log: conditions.NewLog(slog.New(slog.NewTextHandler(&text, nil))), Announce: func(g losses.Group) { told = append(told, g.String()) },
		Read: func(_ context.Context, from journal.Cursor) ([]losses.Loss, int, journal.Cursor, error) {
			new := lost
			lost = nil
			return new, len(new), from, failed
		}}
	w.reset()
	now := time.Now()
	lose := func(n int, network string) {
		for range n {
			lost = append(lost, losses.Loss{Node: "node-2", Network: losses.NetworkOfText(network), Code: cause.PongTimeout, End: cause.EndUnacked, Time: now, Lifetime: time.Minute})
		}
	}
	lose(lossThreshold-1, "203.0.113.1")
	w.check(t.Context(), now)
	if len(told) > 0 {
		t.Errorf("got %q of too few", told)
	}
	lose(1, "203.0.113.1")
	failed = errors.New("the journal is being read") // losses read before the error still count
	w.check(t.Context(), now)
	lose(lossThreshold, "203.0.113.1")
	w.check(t.Context(), now)
	if len(told) != 1 || !strings.HasPrefix(told[0], "100 clients in 203.0.113.0/24 were disconnected after data went unacknowledged, starting at ") || !strings.Contains(told[0], "all on node-2") {
		t.Errorf("got %q, want the group once", told)
	}
	if got := text.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "many client connections were lost for the same reason") {
		t.Errorf("got %q, want one line", got)
	}
	if got := w.Largest.Load(); got != 2*lossThreshold {
		t.Errorf("the metric is %d, want %d", got, 2*lossThreshold)
	}
	text.Reset()
	w.check(t.Context(), now.Add(lossWindow+time.Second))
	if got := text.String(); !strings.Contains(got, "the wave of lost client connections has ended") || len(w.reported)+len(w.lost)+int(w.Largest.Load()) != 0 {
		t.Errorf("got %q with %d groups and %d losses left, want the end", got, len(w.reported), len(w.lost))
	}
}
