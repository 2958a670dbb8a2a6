package network

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func anybody(string, string) bool { return true }

func TestCutOneWay(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		defer c.Close()
		defer s.Close()
		c.Write([]byte("on its way "))
		n.Cut("a", "b")
		c.Write([]byte("lost"))
		s.Write([]byte("heard"))
		wantRead(t, c, "heard", 10*time.Millisecond)
		s.SetReadDeadline(time.Now().Add(time.Second))
		wantError(t, s, os.ErrDeadlineExceeded, time.Second)
		s.SetReadDeadline(time.Time{})
		n.Join("a", "b")
		wantRead(t, s, "on its way lost", 400*time.Millisecond) // 1.4 s after it was sent: 0.2 + 0.4 + 0.8
	})
}

func TestHalfOpen(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		idle, _ := dialed(t, n, "a", "b")
		busy, _ := dialed(t, n, "a", "b")
		closed, half := dialed(t, n, "a", "b")
		n.Cut("a", "b")
		busy.Write([]byte("x"))
		closed.Close()
		wantError(t, idle, syscall.ETIMEDOUT, 150*time.Second)
		wantError(t, busy, syscall.ETIMEDOUT, 774*time.Second)
		n.Join("a", "b")
		if _, err := half.Write([]byte("x")); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("write to who closed long ago: %v, want ETIMEDOUT", err)
		}
	})
}

// TestLateReset verifies that a lost reset is not retransmitted, so an idle peer does not
// detect it.
func TestLateReset(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		defer s.Close()
		n.Cut("a", "b")
		c.SetLinger(0)
		c.Close()
		n.Join("a", "b")
		s.SetReadDeadline(time.Now().Add(time.Hour))
		wantError(t, s, os.ErrDeadlineExceeded, time.Hour)
		s.SetReadDeadline(time.Time{})
		s.Write([]byte("anybody there?"))
		wantError(t, s, syscall.ECONNRESET, 20*time.Millisecond)
	})
}

func TestReset(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		c2, s2 := dialed(t, n, "c", "b")
		if hit := n.Reset(func(from, to string) bool { return from == "a" && to == "b" }); hit != 1 {
			t.Errorf("reset %d connections, want 1", hit)
		}
		wantError(t, c, syscall.ECONNRESET, 10*time.Millisecond)
		wantError(t, s, syscall.ECONNRESET, 0)
		c2.Write([]byte("fine"))
		wantRead(t, s2, "fine", 10*time.Millisecond)
	})
}

func TestCrash(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		b := n.Host("b")
		old := b.Process()
		l, err := b.Listen("tcp", ":80")
		if err != nil {
			t.Fatal(err)
		}
		s.Write([]byte("last words"))
		b.Crash()
		b.Crash()
		if _, err := s.Write([]byte("x")); !errors.Is(err, net.ErrClosed) {
			t.Errorf("write after the crash: %v", err)
		}
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept after the crash: %v", err)
		}
		wantRead(t, c, "last words", 10*time.Millisecond)
		wantError(t, c, syscall.ECONNRESET, 0)
		if _, err := n.Host("a").DialContext(t.Context(), "tcp", "b:80"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial a crashed process: %v, want ECONNREFUSED", err)
		}
		b.Restart()
		if l, err = b.Listen("tcp", ":80"); err != nil {
			t.Fatalf("listen after the restart: %v", err)
		}
		defer l.Close()
		if _, err := old.Listen("tcp", ":81"); !errors.Is(err, syscall.ENETDOWN) {
			t.Errorf("the crashed process listens: %v", err)
		}
		if _, err := old.DialContext(t.Context(), "tcp", "b:80"); !errors.Is(err, syscall.ENETDOWN) {
			t.Errorf("the crashed process dials: %v", err)
		}
	})
}

func TestPowerOff(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		idle, _ := dialed(t, n, "a", "b")
		s.Write([]byte("never arrives"))
		n.Host("b").PowerOff()
		c.SetReadDeadline(time.Now().Add(time.Second))
		wantError(t, c, os.ErrDeadlineExceeded, time.Second)
		c.SetReadDeadline(time.Time{})
		c.Write([]byte("hello?"))
		n.Host("b").Restart()
		wantError(t, c, syscall.ECONNRESET, 220*time.Millisecond) // on the second attempt
		idle.SetReadDeadline(time.Now().Add(time.Hour))
		wantError(t, idle, os.ErrDeadlineExceeded, time.Hour)
	})
}

func TestPause(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		b := n.Host("b")
		b.Pause()
		c.Write([]byte("one"))
		s.Write([]byte("two"))
		s.SetReadDeadline(time.Now().Add(time.Second))
		read := make(chan error, 1)
		go func() {
			_, err := s.Read(make([]byte, 10))
			read <- err
		}()
		c.SetReadDeadline(time.Now().Add(time.Minute))
		wantError(t, c, os.ErrDeadlineExceeded, time.Minute)
		c.SetReadDeadline(time.Time{})
		select {
		case err := <-read:
			t.Fatalf("a paused process has read: %v", err)
		default:
		}
		b.Resume()
		if err := <-read; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read after the pause: %v, want the deadline that had passed", err)
		}
		s.SetReadDeadline(time.Time{})
		wantRead(t, s, "one", 0)
		wantRead(t, c, "two", 10*time.Millisecond)
	})
}

func TestTruncate(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		c.Write([]byte("frame"))
		n.Truncate(anybody)
		wantRead(t, s, "fr", 10*time.Millisecond)
		wantError(t, s, io.EOF, 0)
		wantError(t, c, io.EOF, 0)

		c, s = dialed(t, n, "a", "b")
		n.Truncate(anybody)
		s.Write([]byte("frame"))
		wantRead(t, c, "fr", 10*time.Millisecond)
		wantError(t, c, io.EOF, 0)
		wantError(t, s, io.EOF, 0)
	})
}

func TestSilence(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		n.Silence(anybody)
		c.Write([]byte("x"))
		s.Close()
		wantError(t, c, syscall.ETIMEDOUT, 924*time.Second)
		c, s = dialed(t, n, "a", "b")
		c.Write([]byte("later ones work"))
		wantRead(t, s, "later ones work", 10*time.Millisecond)
	})
}

func TestRebind(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		n.Rebind(anybody)
		s.Write([]byte("x"))
		c.Write([]byte("x"))
		wantError(t, c, syscall.ECONNRESET, 20*time.Millisecond)
		c.Close()
		s.SetReadDeadline(time.Now().Add(time.Minute))
		wantError(t, s, os.ErrDeadlineExceeded, time.Minute)
	})
}

// TestSlowReader verifies that a blocking Write waits for buffer space until its deadline.
func TestSlowReader(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		s.SetBlocking(true)
		sent := make([]byte, 2*maxBlockingBytes)
		go func() {
			<-time.After(time.Second)
			io.ReadFull(c, make([]byte, len(sent)))
		}()
		start := time.Now()
		if k, err := s.Write(sent); k != len(sent) || err != nil {
			t.Fatalf("wrote %d bytes, %v", k, err)
		}
		wantTook(t, start, time.Second)
		<-time.After(time.Second)
		s.SetWriteDeadline(time.Now().Add(5 * time.Second))
		start = time.Now()
		if k, err := s.Write(sent); k != maxBlockingBytes || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes, %v, want a full window and a timeout", k, err)
		}
		wantTook(t, start, 5*time.Second)
	})
}

// TestWriteIntoTheVoid verifies that at most one window of data can be written to a dead
// machine.
func TestWriteIntoTheVoid(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, _ := dialed(t, n, "a", "b")
		c.SetBlocking(true)
		c.Write(make([]byte, maxBlockingBytes-1000))
		n.Host("b").PowerOff()
		c.SetWriteDeadline(time.Now().Add(time.Second))
		if k, err := c.Write(make([]byte, 2000)); k != 1000 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes, %v, want 1000 and a timeout", k, err)
		}
		c.SetWriteDeadline(time.Time{})
		start := time.Now()
		if _, err := c.Write([]byte("x")); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("write: %v, want ETIMEDOUT", err)
		}
		wantTook(t, start, retransmitTimeout)
	})
}

// TestImpatientWrite verifies that Write never waits on a non-blocking connection.
func TestImpatientWrite(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, _ := dialed(t, n, "a", "b")
		start, sent := time.Now(), 0
		for {
			k, err := c.Write(make([]byte, 1<<20))
			if sent += k; err != nil {
				if !errors.Is(err, os.ErrDeadlineExceeded) || sent != maxUnreadBytes {
					t.Errorf("wrote %d bytes, then %v", sent, err)
				}
				break
			}
		}
		wantTook(t, start, 0)
	})
}

// TestCloseWakes verifies that Close wakes blocked calls immediately, so that they have
// returned after synctest.Wait.
func TestCloseWakes(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		s.SetReadDeadline(time.Now().Add(time.Hour))
		s.SetBlocking(true)
		var failed atomic.Int32
		go func() { s.Read(make([]byte, 1)); failed.Add(1) }()
		go func() { s.Write(make([]byte, 2*maxBlockingBytes)); failed.Add(1) }()
		synctest.Wait()
		s.Close()
		synctest.Wait()
		if n := failed.Load(); n != 2 {
			t.Errorf("%d calls ended, want 2", n)
		}
		c.Close()
	})
}
