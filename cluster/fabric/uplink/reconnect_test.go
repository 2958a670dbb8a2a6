package uplink

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"hawser/tests/testkit"
)

// TestOnlyRoutedSubscriptionsArePaced resubscribes on a core node that never answers a barrier.
func TestOnlyRoutedSubscriptionsArePaced(t *testing.T) {
	const batches = 5
	for _, c := range []struct {
		prefix, format string
		barriers       time.Duration
	}{
		{"live.", "SUB live.%d %[1]d\r\n", 0},
		{"live.", "SUB fire.%d %[1]d\r\n", batches},
		{"live.", "SUB live.%d.* %[1]d\r\n", batches},
		{"live.", "SUB live.%d group %[1]d\r\n", batches},
		{"", "SUB live.%d %[1]d\r\n", batches},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			var serving sync.WaitGroup
			defer serving.Wait()
			near, far := net.Pipe()
			serving.Go(func() { _, _ = io.Copy(io.Discard, far) })
			u := New(Config{
				Cores:        func() []string { return coreNames },
				Dial:         func(context.Context, string) (net.Conn, error) { return near, nil },
				Barrier:      Barrier{Subject: "barrier", Process: "self", Awaited: func() []string { return nil }},
				FilterPrefix: func(string) string { return c.prefix },
			})
			conn, err := u.Connect(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			began := time.Now()
			for i := range batches * subsPerBarrier {
				if _, err := fmt.Fprintf(conn, c.format, i); err != nil {
					t.Fatal(err)
				}
			}
			if got, want := time.Since(began), c.barriers*paceWait; got != want {
				t.Errorf("%q with the prefix %q: took %v, want %v", c.format, c.prefix, got, want)
			}
			if got := len(u.open()[0].current.unsent); got > maxUnsentBytes {
				t.Errorf("%q: %d bytes are unsent, want at most %d", c.format, got, maxUnsentBytes)
			}
		})
	}
}

// TestConnectionsDialTogether verifies that only the first connection delays the others, and that a dial
// cannot leave a connection on a core node that the node has left meanwhile.
func TestConnectionsDialTogether(t *testing.T) {
	const followers = 5
	for _, want := range []string{"a", "b"} {
		testkit.Bubble(t, func(t *testing.T) {
			var dialing atomic.Int64
			var isHolding atomic.Bool
			release := make(chan struct{})
			u := New(Config{
				Cores: func() []string { return coreNames },
				Dial: func(_ context.Context, name string) (net.Conn, error) {
					if name == "a" && isHolding.Load() {
						dialing.Add(1)
						<-release
					}
					conn, _ := net.Pipe()
					return conn, nil
				},
			})
			connect := func() {
				if _, err := u.Connect(t.Context()); err != nil {
					t.Error(err)
				}
			}
			connect()
			isHolding.Store(true)
			var connecting sync.WaitGroup
			for i := range int64(followers) {
				connecting.Go(connect)
				synctest.Wait()
				if !u.dialMu.TryLock() {
					close(release)
					t.Fatalf("dial %d blocks the other connections", i)
				}
				u.dialMu.Unlock()
			}
			if want == "b" {
				if err := u.Abandon(t.Context()); err != nil {
					t.Error(err)
				}
			}
			close(release)
			connecting.Wait()
			if got := dialing.Load(); got != followers || !u.IsOn(want) || len(u.open()) < followers {
				t.Errorf("got %d dials and %d connections, on %s and %v; want %d dials and only %s",
					got, len(u.open()), u.Core(), u.Strays(), followers, want)
			}
			for _, conn := range u.open() {
				_ = conn.Close()
			}
		})
	}
}
