//go:build slow

package fabric

import (
	"testing"
	"time"

	"hawser/cluster/fabric/natstest"
)

func TestDirectToNoneOfTwoNodes(t *testing.T) {
	a, b := twoAtOneServer(t, 50*time.Millisecond, newRecorder(), newRecorder())
	nc := natstest.Connect(t, a.URL())
	const lost = 10
	before := a.Stats().GoneAnswers + b.Stats().GoneAnswers
	for range lost {
		if got := ask(t, nc, "hw.session.acme.s3"); got != responseGone {
			t.Fatalf("got %s, want %s", got, responseGone)
		}
	}
	if n := a.Stats().GoneAnswers + b.Stats().GoneAnswers; n < before+lost {
		t.Errorf("got %d gone answers, want at least %d", n, before+lost)
	}
	natstest.Eventually(t, "no verdict is left", func() bool {
		return a.Stats().VerdictsOpen+b.Stats().VerdictsOpen == 0
	})
}
