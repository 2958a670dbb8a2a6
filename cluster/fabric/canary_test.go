package fabric_test

import (
	"context"
	"testing"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
	"hawser/tests/testkit"
)

// openBlocked returns a fabric whose only lane is blocked until the test takes a publication from the recorder.
func openBlocked(t *testing.T, cfg fabric.Config) (*fabric.Fabric, *fabrictest.Recorder) {
	cfg.DataConns = 1
	got := fabrictest.NewRecorder()
	got.Got = make(chan fabrictest.Delivery)
	f := fabrictest.Open(t, cfg, got)
	fabrictest.EventuallyReady(t, f)
	fabrictest.Subscribe(t, f, "acme", "room")
	if err := fabrictest.Publish(f, "acme", "room", nil); err != nil {
		t.Fatal(err)
	}
	return f, got
}

// catchesUp reports whether CatchUp returns within the given time.
func catchesUp(t *testing.T, f *fabric.Fabric, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	f.CatchUp(ctx)
	return ctx.Err() == nil
}

func TestCatchUpWaitsForQueuedMessages(t *testing.T) {
	cfg := fabrictest.Config()
	cfg.CanaryInterval, cfg.CanaryTimeout = time.Minute, 2*time.Minute // only CatchUp sends further canaries
	f, got := openBlocked(t, cfg)
	natstest.Eventually(t, "CatchUp waits behind the publication", func() bool { return !catchesUp(t, f, 100*time.Millisecond) })
	natstest.Take(t, "publication", got.Got)
	if !catchesUp(t, f, testkit.Patience) {
		t.Error("CatchUp still waits after the publication was delivered")
	}
}

func TestCatchUpSkipsASilentLink(t *testing.T) {
	cfg := fabrictest.Config()
	cfg.CanaryTimeout = 100 * time.Millisecond
	f, got := openBlocked(t, cfg)
	natstest.Eventually(t, "CatchUp returns although no canary arrives", func() bool {
		return f.Ready() != nil && catchesUp(t, f, time.Second)
	})
	natstest.Take(t, "publication", got.Got)
}
