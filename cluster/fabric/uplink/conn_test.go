package uplink

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/tests/testkit"
)

// TestFullQueueDoesNotStallResubscribing writes subscriptions without reading, as nats.go does after a reconnect.
// They must be paced, but finish long before the server would close the connection as a slow consumer.
func TestFullQueueDoesNotStallResubscribing(t *testing.T) {
	const batches, messageBytes = 40, 64 << 10
	testkit.Bubble(t, func(t *testing.T) {
		var serving sync.WaitGroup
		defer serving.Wait()
		near, far := net.Pipe()
		barrier := Barrier{Subject: "barrier", Process: "self", Awaited: func() []string { return nil }}
		c := newConn(newLeg("a", near, barrier), func(string) {}, func(*Conn) {})
		defer c.Close()
		subscribe := func(count int) time.Duration {
			began := time.Now()
			for i := range count {
				if _, err := fmt.Fprintf(c, "SUB channel.%d %[1]d\r\n", i); err != nil {
					t.Fatal(err)
				}
			}
			return time.Since(began)
		}
		serving.Go(func() { _, _ = io.Copy(io.Discard, far) })
		if took := subscribe(subsPerBarrier); took != paceWait {
			t.Errorf("with an empty queue, an unanswered barrier took %v, want %v", took, paceWait)
		}

		serving.Go(func() {
			message := fmt.Appendf(nil, "MSG channel.1 1 %d\r\n%s\r\n", messageBytes, make([]byte, messageBytes))
			for err := error(nil); err == nil; {
				_, err = far.Write(message)
			}
		})
		synctest.Wait() // until the queue is full
		if took, limit := subscribe(batches*subsPerBarrier), server.DEFAULT_FLUSH_DEADLINE/10; took == 0 || took > limit {
			t.Errorf("with a full queue, %d batches took %v, want pauses of at most %v in total", batches, took, limit)
		}
	})
}
