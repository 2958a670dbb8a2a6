package proxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// limit is a timeout for detecting hangs. No operation in these tests should take this
// long.
const limit = 10 * time.Second

// echoes starts an echo server on loopback and returns its address.
func echoes(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() { // exits when l is closed
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { // exits when c is closed
				defer c.Close()
				_, _ = io.Copy(c, c)
			}()
		}
	}()
	return l.Addr().String()
}

// link connects c1 to n1 through the network, using either a proxy port or an in-memory
// pipe.
func link(t *testing.T, n *Network, address string, byPort bool) net.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var c net.Conn
	var err error
	if byPort {
		var at string
		if at, err = n.Listen("n1", address, From("c1")); err != nil {
			t.Fatal(err)
		}
		var dialer net.Dialer
		c, err = dialer.DialContext(ctx, "tcp", at)
	} else {
		c, err = n.Dial(ctx, "c1", "n1", address)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(limit))
	return c
}

// trip sends data and returns the round-trip time.
func trip(t *testing.T, c net.Conn, data []byte) time.Duration {
	t.Helper()
	began := time.Now()
	go func() { _, _ = c.Write(data) }() // a failed write causes the read to fail
	got := make([]byte, len(data))
	if _, err := io.ReadFull(c, got); err != nil {
		t.Fatalf("echo: %v", err)
	}
	if !bytes.Equal(got, data) {
		t.Fatal("other bytes came back")
	}
	return time.Since(began)
}

func bothWays(t *testing.T, test func(t *testing.T, n *Network, c net.Conn)) {
	for name, byPort := range map[string]bool{"port": true, "memory": false} {
		t.Run(name, func(t *testing.T) {
			n := NewNetwork(1)
			t.Cleanup(n.Close)
			test(t, n, link(t, n, echoes(t), byPort))
		})
	}
}

var (
	clientEnds = []string{"client*"}
	nodeEnds   = []string{"node*"}
)

func TestLatency(t *testing.T) {
	bothWays(t, func(t *testing.T, n *Network, c net.Conn) {
		trip(t, c, []byte("before"))
		n.Break("f1", clientEnds, nodeEnds, Toxic{Latency: 60 * time.Millisecond})
		n.Break("f1", nodeEnds, clientEnds, Toxic{Latency: 40 * time.Millisecond})
		if got := trip(t, c, []byte("slow")); got < 100*time.Millisecond {
			t.Errorf("a round trip of %v, want 100ms at least", got)
		}
		n.Mend("f1")
		testkit.Eventually(t, "a round trip is fast again", func() bool {
			return trip(t, c, []byte("after")) < 90*time.Millisecond
		})
	})
}

func TestSlicer(t *testing.T) {
	bothWays(t, func(t *testing.T, n *Network, c net.Conn) {
		n.Break("f1", nodeEnds, clientEnds, Toxic{Slicer: 3, SlicerDelay: time.Millisecond})
		trip(t, c, []byte("0123456789"))
		if _, err := c.Write([]byte("0123456789")); err != nil {
			t.Fatal(err)
		}
		if got, _ := c.Read(make([]byte, 10)); got > 9 {
			t.Errorf("%d bytes came at once, want pieces of 3", got)
		}
	})
}

// TestCut verifies that a cut blocks all traffic without notifying either side. Data sent
// during the cut must arrive after it ends.
func TestCut(t *testing.T) {
	bothWays(t, func(t *testing.T, n *Network, c net.Conn) {
		trip(t, c, []byte("before"))
		n.Break("f1", clientEnds, nodeEnds, Toxic{Cut: true})
		if _, err := c.Write([]byte("kept")); err != nil {
			t.Fatalf("write into the cut: %v, want it to seem fine", err)
		}
		_ = c.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
		var late net.Error
		if _, err := c.Read(make([]byte, 4)); !errors.As(err, &late) || !late.Timeout() {
			t.Fatalf("read: %v, want a timeout", err)
		}
		n.Mend("f1")
		_ = c.SetReadDeadline(time.Now().Add(limit))
		got := make([]byte, 4)
		if _, err := io.ReadFull(c, got); err != nil || string(got) != "kept" {
			t.Errorf("got %q, %v after the cut, want what was sent into it", got, err)
		}
	})
}

// TestDialIntoCut verifies that a dial blocks until the cut ends or its context is done.
func TestDialIntoCut(t *testing.T) {
	n := NewNetwork(1)
	defer n.Close()
	address := echoes(t)
	n.Break("f1", nodeEnds, clientEnds, Toxic{Cut: true})
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	if _, err := n.Dial(ctx, "c1", "n1", address); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("dial: %v, want a timeout", err)
	}
	time.AfterFunc(30*time.Millisecond, func() { n.Mend("f1") })
	trip(t, link(t, n, address, false), []byte("after"))
}

func TestLimitData(t *testing.T) {
	bothWays(t, func(t *testing.T, n *Network, c net.Conn) {
		trip(t, c, []byte("before")) // make sure that the proxy has connected to the server first
		n.Break("f1", clientEnds, nodeEnds, Toxic{LimitData: 6 + 4})
		go func() { _, _ = c.Write([]byte("0123456789")) }()
		if got, _ := io.ReadAll(c); string(got) != "0123" {
			t.Errorf("got %q, want 4 more bytes and the end", got)
		}
	})
}

func TestSlowClose(t *testing.T) {
	n := NewNetwork(1)
	defer n.Close()
	c := link(t, n, echoes(t), true)
	trip(t, c, []byte("before"))
	n.Break("f1", clientEnds, nodeEnds, Toxic{SlowClose: 80 * time.Millisecond})
	began := time.Now()
	_ = c.(*net.TCPConn).CloseWrite()
	if _, err := io.ReadAll(c); err != nil {
		t.Fatal(err)
	}
	if got := time.Since(began); got < 80*time.Millisecond {
		t.Errorf("the end came back after %v, want 80ms at least", got)
	}
}

func TestTimeoutAndResetPeer(t *testing.T) {
	for name, toxic := range map[string]Toxic{
		"timeout":    {Timeout: 50 * time.Millisecond},
		"reset_peer": {ResetPeer: 50 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			n := NewNetwork(1)
			defer n.Close()
			c := link(t, n, echoes(t), true)
			trip(t, c, []byte("before"))
			n.Break("f1", clientEnds, nodeEnds, toxic)
			began := time.Now()
			if _, err := c.Write([]byte("lost")); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Read(make([]byte, 4)); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("read: %v, want a reset", err)
			}
			if got := time.Since(began); got < 50*time.Millisecond {
				t.Errorf("ended after %v, want 50ms at least", got)
			}
		})
	}
}

func TestDrop(t *testing.T) {
	for how, want := range map[Ending]error{Reset: syscall.ECONNRESET, Finish: io.EOF, Silent: nil} {
		t.Run(string(how), func(t *testing.T) {
			n := NewNetwork(1)
			defer n.Close()
			c := link(t, n, echoes(t), true)
			trip(t, c, []byte("before"))
			if got := n.Drop(nodeEnds, []string{"*"}, how); got != 1 {
				t.Errorf("%d connections were dropped, want 1", got)
			}
			if how == Silent {
				if _, err := c.Write([]byte("lost")); err != nil {
					t.Errorf("write: %v, want it to seem fine", err)
				}
				_ = c.SetReadDeadline(time.Now().Add(30 * time.Millisecond))
			}
			_, err := c.Read(make([]byte, 4))
			var late net.Error
			isExpected := errors.Is(err, want)
			if how == Silent {
				isExpected = errors.As(err, &late) && late.Timeout()
			}
			if !isExpected {
				t.Errorf("read: %v, want %v", err, want)
			}
		})
	}
}

// TestRulesAdd verifies that a later link rule replaces an earlier one and that faults
// apply on top of the link.
func TestRulesAdd(t *testing.T) {
	n := NewNetwork(1)
	n.Link([]string{"*"}, []string{"*"}, Toxic{Latency: 1})
	n.Link(clientEnds, []string{"*"}, Toxic{Latency: 10})
	n.Break("f1", clientEnds, []string{"n2"}, Toxic{Latency: 100, Bandwidth: 5})
	n.Break("f2", clientEnds, []string{"n2"}, Toxic{Bandwidth: 3, Loss: 0.5})
	for _, c := range []struct {
		from, to string
		want     Toxic
	}{
		{"n1", "nats1", Toxic{Latency: 1}},
		{"c3", "n1", Toxic{Latency: 10}},
		{"c3", "n2", Toxic{Latency: 110, Bandwidth: 3, Loss: 0.5}},
		{"n2", "c3", Toxic{Latency: 1}},
	} {
		if got, _ := n.conditionsBetween(c.from, c.to); got != c.want {
			t.Errorf("%s to %s: %+v, want %+v", c.from, c.to, got, c.want)
		}
	}
}
