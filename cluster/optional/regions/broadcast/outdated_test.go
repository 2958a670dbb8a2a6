package broadcast

import (
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"hawser/cluster/regions"
	"hawser/cluster/regions/regionstest"
	"hawser/tests/testkit"
)

func TestOutdatedNodeIsRefused(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w := new(regionstest.Network)
		old := w.Add("west", "w1")
		t.Cleanup(old.Accept(unnumberedService, func(_ regions.Address, stream net.Conn) {
			_, _ = io.Copy(io.Discard, stream)
		}))
		east := startNode(t, w, "east", "e1")
		east.publish("t", "unsent")
		pass(maxUnaccepted + 2*sweepInterval)
		east.wantInterrupted(t, true)
		if got := east.Outdated(); !slices.Equal(got, []string{"west"}) || east.Mismatched() != nil {
			t.Errorf("got the outdated regions %v and the mismatched regions %v", got, east.Mismatched())
		}
		if sent := east.Stats()[0].Sent; sent != 0 {
			t.Errorf("%d publications were sent", sent)
		}

		old.Stop()
		synctest.Wait()
		upgraded := startNode(t, w, "west", "w1")
		pass(3 * sweepInterval)
		east.publish("t", "upgraded")
		pass(time.Second)
		upgraded.want(t, "upgraded")
		east.wantInterrupted(t, false)
		if got := east.Outdated(); got != nil {
			t.Errorf("got the outdated regions %v after the upgrade", got)
		}
	})
}
