//go:build slow

package journal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/cause"
)

// TestJournalWithoutNATS verifies that clients wait for Config.Wait while NATS is down, and
// are then accepted or rejected according to Config.Require. The pending records are
// written later.
func TestJournalWithoutNATS(t *testing.T) {
	for _, require := range []bool{false, true} {
		t.Run(fmt.Sprintf("require=%v", require), func(t *testing.T) {
			dir := t.TempDir()
			s := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = true, dir })
			port := s.Addr().String()[strings.LastIndex(s.Addr().String(), ":")+1:]
			end, j := accountNode(t, s.ClientURL(), "n1", func(c *Config) {
				c.Require, c.Wait, c.Queue = require, 300*time.Millisecond, 2
			})
			natstest.Eventually(t, "there is a stream", func() bool { return j.Stats().Err == nil })
			j.Begin(1)
			first := connect(t, j, "first")
			before := j.Stats().Late // a new stream may not accept the record immediately
			natstest.StopServer(s)
			natstest.Eventually(t, "the link is down", func() bool { return !j.link.IsConnected() })
			answers := make(chan error, 8)
			second := j.RecordOpen(openRecord("second"), func(err error) { answers <- err })
			if err := natstest.Take(t, "answer", answers); (err != nil) != require {
				t.Errorf("without NATS: got %v", err)
			}
			j.RecordOpen(openRecord("third"), func(err error) { answers <- err })
			if over := j.RecordOpen(openRecord("fourth"), func(err error) { answers <- err }); over != nil {
				t.Error("a third one in the queue got a ticket")
			}
			for range 2 {
				if err := natstest.Take(t, "answer", answers); (err != nil) != require {
					t.Errorf("without NATS: got %v", err)
				}
			}
			j.RecordClose(first, closeRecord("first", cause.ClientGone))
			j.RecordClose(second, closeRecord("second", cause.ClientGone))
			var again int
			if _, err := fmt.Sscan(port, &again); err != nil {
				t.Fatal(err)
			}
			natstest.RunServer(t, again, func(o *server.Options) { o.JetStream, o.StoreDir = true, dir })
			t.Cleanup(end) // close before the server stops
			natstest.Eventually(t, "all is written", func() bool { return j.Stats().Pending == 0 })
			wantAccount(t, j, Segment{"n1", 1}, "open", 3, 2, nil)
			if s := j.Stats(); s.Unrecorded != 1 || s.Late != before+2 {
				t.Errorf("got %d unrecorded and %d late, want 1 and 2", s.Unrecorded, s.Late-before)
			}
		})
	}
}
