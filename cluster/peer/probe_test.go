package peer_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/tests/testkit"
)

// clock is a wall clock that a test can advance.
type clock struct {
	mu    sync.Mutex
	ahead time.Duration
}

func newClock() *clock { return new(clock) }

func (c *clock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.ahead)
}

func (c *clock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
}

func TestProbe(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a := open(t, "n1", files("n1"))
		b := open(t, "n2", files("n2"), func(c *peer.Config) { c.Incarnation = 7 })
		for range 3 {
			answer, rtt, err := a.Probe(t.Context(), "n2", b.Addr())
			if err != nil || answer.Node != "n2" || answer.Incarnation != 7 || rtt <= 0 {
				t.Fatalf("got %v, %v, %v", answer, rtt, err)
			}
		}
		if s := a.Stats(); s.Dialed != 1 {
			t.Errorf("dialed %d times: want probes to share a line", s.Dialed)
		}
	})
}

// TestProbeRestart verifies that a probe succeeds and reports the new incarnation after a
// restart has broken the idle connection.
func TestProbeRestart(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a := open(t, "n1", files("n1"))
		kept := files("n2")
		b := open(t, "n2", kept)
		if _, _, err := a.Probe(t.Context(), "n2", b.Addr()); err != nil {
			t.Fatal(err)
		}
		peertest.Close(t, b)
		if _, _, err := a.Probe(t.Context(), "n2", b.Addr()); err == nil {
			t.Fatal("a closed port answered")
		}
		c := open(t, "n2", kept, func(c *peer.Config) { c.Listen, c.Incarnation = b.Addr(), 2 })
		answer, _, err := a.Probe(t.Context(), "n2", c.Addr())
		if err != nil || answer.Incarnation != 2 {
			t.Errorf("got %v, %v: want incarnation 2", answer, err)
		}
	})
}

// TestProbeOfTheSilent verifies that a probe fails against a suspended process, whose
// kernel still accepts connections.
func TestProbeOfTheSilent(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a := open(t, "n1", files("n1"))
		mute, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer mute.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		if _, _, err := a.Probe(ctx, "n2", mute.Addr().String()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the deadline", err)
		}
	})
}

// A heldConn delays reads until a channel is closed, like the connection of an overloaded node.
type heldConn struct {
	net.Conn
	hold *atomic.Pointer[chan struct{}]
}

func (c heldConn) Read(p []byte) (int, error) {
	<-*c.hold.Load()
	return c.Conn.Read(p)
}

// TestLateProbeKeepsItsConnection covers a timeout during the handshake, and then one on the open connection.
func TestLateProbeKeepsItsConnection(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		var hold atomic.Pointer[chan struct{}]
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			return heldConn{conn, &hold}, err
		}
		a := peertest.Open(t, peertest.Config("n1", files("n1")), peer.Deps{Dial: dial})
		b := open(t, "n2", files("n2"))
		for range 2 {
			release := make(chan struct{})
			hold.Store(&release)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
			_, _, err := a.Probe(ctx, "n2", b.Addr())
			cancel()
			testkit.Eventually(t, "the probe has taken the connection", func() bool { return a.IdleProbes() == 0 })
			close(release)
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("got %v, want the deadline", err)
			}
			testkit.Eventually(t, "the connection is kept", func() bool { return a.IdleProbes() == 1 })
		}
		if _, _, err := a.Probe(t.Context(), "n2", b.Addr()); err != nil || a.Stats().Dialed != 1 {
			t.Errorf("got %v after %d handshakes, want a response after one", err, a.Stats().Dialed)
		}
	})
}

func TestProbersAreBounded(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		b := open(t, "n2", files("n2"), func(c *peer.Config) { c.MaxProbers = 1 })
		if _, _, err := open(t, "n1", files("n1")).Probe(t.Context(), "n2", b.Addr()); err != nil {
			t.Fatal(err)
		}
		var refused *peer.RefusedError
		_, _, err := open(t, "n3", files("n3")).Probe(t.Context(), "n2", b.Addr())
		if !errors.As(err, &refused) || refused.Reason != peer.RefusedBusy {
			t.Errorf("got %v, want busy", err)
		}
	})
}

func TestProbesAtOnce(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"))
		var probes sync.WaitGroup
		for range 20 {
			probes.Go(func() {
				if _, _, err := a.Probe(t.Context(), "n2", b.Addr()); err != nil {
					t.Error(err)
				}
			})
		}
		probes.Wait()
		testkit.Eventually(t, "spare lines are closed", func() bool { return b.Stats().Probers <= 2 })
	})
}
