//go:build slow

package operate

import (
	"context"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestDrainWait verifies that --wait shows the progress of a drain and exits when the node
// is empty.
func TestDrainWait(t *testing.T) {
	f := hawser.Cluster(t, nil)
	ctx, stop := context.WithCancel(t.Context())
	ticked := make(chan struct{})
	go func() { // the test waits for this goroutine below
		defer close(ticked)
		f.TickUntil(ctx)
	}()
	r := f.Run("node", "drain", "n3", "--rate", "10", "--wait")
	again := f.Run("node", "drain", "n3", "--rate", "10", "--wait", "-o", "json")
	stop()
	<-ticked
	if r.Code != command.ExitOK || !strings.Contains(r.Stdout, "n3 draining: ") ||
		!strings.HasSuffix(r.Stdout, "n3 is empty: 1000 sessions moved\n") {
		t.Errorf("got %+v", r)
	}
	if again.Code != command.ExitOK || !strings.Contains(again.Stdout, `"done": 1000`) {
		t.Errorf("got %+v", again)
	}
}

// TestDrainWaitCancelled verifies that --wait exits if the drain can no longer finish.
func TestDrainWaitCancelled(t *testing.T) {
	f := hawser.Cluster(t, nil)
	for _, end := range []struct{ verb, want string }{
		{"undrain", "the drain of n3 was canceled; the node is active again"},
		{"down", "n3 went down before the drain finished"},
	} {
		done := make(chan commandtest.Result, 1)
		go func() { done <- f.Run("node", "drain", "n3", "--wait") }() // the test receives the result below
		for f.View().Node("n3").GetDrain() == nil {
			awaitChange(t, f)
		}
		if r := f.Run("node", end.verb, "n3"); r.Code != command.ExitOK {
			t.Errorf("%s: %+v", end.verb, r)
		}
		if r := <-done; r.Code != command.ExitFailed || !strings.Contains(r.Stderr, end.want) {
			t.Errorf("got %+v, want %s", r, end.want)
		}
	}
}

// awaitChange waits for the next state change, unless n3 is already draining.
func awaitChange(t *testing.T, f *commandtest.Cluster) {
	t.Helper()
	changed := f.Member("n1").Changed()
	if f.View().Node("n3").GetDrain() != nil {
		return
	}
	select {
	case <-changed:
	case <-t.Context().Done():
		t.Fatal("nothing changed")
	}
}
