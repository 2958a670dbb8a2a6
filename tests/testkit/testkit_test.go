package testkit

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { os.Exit(Run(m)) }

// TestRefusingAddress verifies that the address refuses connections, including a second
// attempt.
func TestRefusingAddress(t *testing.T) {
	at := RefusingAddress(t)
	for range 2 {
		conn, err := net.Dial("tcp", at)
		if err == nil {
			conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial %s: got %v, want it refused", at, err)
		}
	}
}

// TestHost verifies that a test and its subtests get the same address.
func TestHost(t *testing.T) {
	host := Host(t)
	t.Run("part", func(t *testing.T) {
		if part := Host(t); part != host {
			t.Errorf("got %s, want %s", part, host)
		}
	})
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if from := conn.LocalAddr().(*net.TCPAddr).IP.String(); from != "127.0.0.1" {
		t.Errorf("a connection comes from %s, and takes a port there", from)
	}
}

// TestLeak verifies that the leak check in Run detects a new goroutine and ignores
// goroutines that already existed.
func TestLeak(t *testing.T) {
	end := make(chan struct{})
	defer close(end)
	before := goleak.IgnoreCurrent()
	if err := goleak.Find(before); err != nil {
		t.Errorf("before: %v", err)
	}
	go func() { <-end }()
	if goleak.Find(before) == nil {
		t.Error("the goroutine was not found")
	}
}

func TestSeed(t *testing.T) {
	defer func(old uint64) { *seed = old }(*seed)
	*seed = 0
	if a, b := Seed(t), Seed(t); (a == b) == slowTier {
		t.Error("the default seed must be fixed in the plain tier, and only there")
	}
	*seed = 7
	if a, b := Random(t).Uint64(), Random(t).Uint64(); a != b {
		t.Errorf("got %d and %d of the same seed, want them equal", a, b)
	}
}
