package peer_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"hawser/cluster/peer"
	"hawser/cluster/peer/peertest"
	"hawser/tests/testkit"
)

// serve runs an echo server on a layer until the layer is closed.
func serve(t *testing.T, l *peer.Layer) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			io.Copy(c, c)
			c.Close()
		}
	}()
	t.Cleanup(func() { l.Close(); <-done })
}

// echo sends text and verifies that the same text comes back, followed by EOF.
func echo(t *testing.T, c net.Conn, text string) {
	t.Helper()
	c.SetDeadline(time.Now().Add(testkit.Patience))
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
	if err := c.(*peer.Conn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(c)
	if err != nil || string(got) != text {
		t.Fatalf("got %q, %v; want %q", got, err, text)
	}
	c.Close()
}

func TestLayersCarryBytes(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"))
		for _, protocol := range []string{peer.Raft, peer.Relay, peer.Admin} {
			serve(t, b.Layer(protocol))
			c, err := a.Layer(protocol).Dial("n2", b.Addr(), testkit.Patience)
			if err != nil {
				t.Fatal(err)
			}
			if got := c.(*peer.Conn).PeerNode(); got != "n2" {
				t.Errorf("dialed %q, want n2", got)
			}
			echo(t, c, strings.Repeat(protocol, 100_000))
		}
		if s := b.Stats(); s.Accepted[peer.Raft] != 1 || s.Accepted[peer.Relay] != 1 {
			t.Errorf("accepted %v: want one of each", s.Accepted)
		}
	})
}

func TestAcceptedConnKnowsItsPeer(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"))
		l := b.Layer(peer.Relay)
		c, err := a.Layer(peer.Relay).Dial("n2", b.Addr(), testkit.Patience)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer accepted.Close()
		if got := accepted.(*peer.Conn).PeerNode(); got != "n1" {
			t.Errorf("accepted from %q, want n1", got)
		}
		if tcp := accepted.(*peer.Conn).PlainTCP(); (tcp == nil) != (files("n3") != nil) {
			t.Errorf("PlainTCP is %v: want one in plaintext mode only", tcp)
		}
	})
}

func TestDialRefused(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"))
		var refused *peer.RefusedError
		_, err := a.Layer(peer.Raft).Dial("n2", b.Addr(), testkit.Patience)
		if !errors.As(err, &refused) || refused.Reason != peer.RefusedProtocol || refused.Node != "n2" {
			t.Errorf("nobody takes raft on n2: got %v", err)
		}
		b.Layer(peer.Raft).Close()
		if _, err = a.Layer(peer.Raft).Dial("n2", b.Addr(), testkit.Patience); !errors.As(err, &refused) || refused.Reason != peer.RefusedProtocol {
			t.Errorf("the layer is closed on n2: got %v", err)
		}
		b.Layer(peer.Relay)
		if _, err = a.Layer(peer.Relay).Dial("n3", b.Addr(), testkit.Patience); err == nil || !strings.Contains(err.Error(), "n2") {
			t.Errorf("n3 is meant and n2 answers: got %v", err)
		}
		a.Layer(peer.Relay).Close()
		if _, err = a.Layer(peer.Relay).Dial("n2", b.Addr(), testkit.Patience); !errors.Is(err, net.ErrClosed) {
			t.Errorf("the own layer is closed: got %v", err)
		}
		if s := a.Stats(); s.DialFails != 3 {
			t.Errorf("%d dials failed, want 3", s.DialFails)
		}
	})
}

func TestDialEndsWithContext(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a := open(t, "n1", files("n1"))
		mute, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, but nothing responds
		if err != nil {
			t.Fatal(err)
		}
		defer mute.Close()
		ctx, cancel := context.WithCancelCause(t.Context())
		stop := make(chan struct{})
		go func() {
			defer close(stop)
			c, err := mute.Accept()
			if err == nil {
				cancel(errors.New("enough"))
				io.Copy(io.Discard, c)
				c.Close()
			}
		}()
		if _, err = a.Layer(peer.Raft).DialContext(ctx, "n2", mute.Addr().String()); err == nil || !strings.Contains(err.Error(), "enough") {
			t.Errorf("got %v, want the cause", err)
		}
		<-stop
	})
}

func TestFullLayerIsBusy(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"), func(c *peer.Config) { c.MaxWaiting = 1 })
		l := b.Layer(peer.Relay)
		first, err := a.Layer(peer.Relay).Dial("n2", b.Addr(), testkit.Patience)
		if err != nil {
			t.Fatal(err)
		}
		defer first.Close()
		var refused *peer.RefusedError
		if _, err := a.Layer(peer.Relay).Dial("n2", b.Addr(), testkit.Patience); !errors.As(err, &refused) || refused.Reason != peer.RefusedBusy {
			t.Errorf("got %v, want busy", err)
		}
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		second, err := a.Layer(peer.Relay).Dial("n2", b.Addr(), testkit.Patience)
		if err != nil {
			t.Fatalf("there is room again: %v", err)
		}
		second.Close()
	})
}

// TestCloseLeavesNothing verifies that Close releases everything while connections are in
// every stage.
func TestCloseLeavesNothing(t *testing.T) {
	modes(t, func(t *testing.T, files func(string) *peer.Files) {
		a, b := open(t, "n1", files("n1")), open(t, "n2", files("n2"))
		b.Layer(peer.Relay)
		waiting, err := a.Layer(peer.Relay).Dial("n2", b.Addr(), testkit.Patience)
		if err != nil {
			t.Fatal(err)
		}
		defer waiting.Close()
		if _, _, err := a.Probe(t.Context(), "n2", b.Addr()); err != nil {
			t.Fatal(err)
		}
		silent, err := net.Dial("tcp", b.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		testkit.Eventually(t, "the greeting began", func() bool { return b.Stats().Greetings == 1 })
		peertest.Close(t, b)
		peertest.Close(t, b)
		for _, c := range []net.Conn{waiting, silent} {
			c.SetDeadline(time.Now().Add(testkit.Patience))
			if _, err := c.Read(make([]byte, 1)); err == nil || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want the end", err)
			}
		}
		if _, err := b.Layer(peer.Relay).Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept: got %v, want net.ErrClosed", err)
		}
		if _, err := b.Layer(peer.Raft).Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept of a layer that is asked for later: got %v, want net.ErrClosed", err)
		}
		if s := b.Stats(); s.Greetings+s.Probers != 0 {
			t.Errorf("%d greetings and %d probers are left", s.Greetings, s.Probers)
		}
	})
}

func TestConfigValidate(t *testing.T) {
	for field, change := range map[string]func(*peer.Config){
		"NodeID":           func(c *peer.Config) { c.NodeID = "a/b" },
		"ClusterID":        func(c *peer.Config) { c.ClusterID = strings.Repeat("x", 65) },
		"Listen":           func(c *peer.Config) { c.Listen = "0.0.0.0:0" },
		"HandshakeTimeout": func(c *peer.Config) { c.HandshakeTimeout = 0 },
		"MaxGreetings":     func(c *peer.Config) { c.MaxGreetings = 0 },
		"MaxWaiting":       func(c *peer.Config) { c.MaxWaiting = 0 },
		"MaxProbers":       func(c *peer.Config) { c.MaxProbers = 0 },
		"TLS.Key":          func(c *peer.Config) { c.TLS = &peer.Files{CA: "a", Cert: "b"} },
	} {
		c := peertest.Config("n1", nil)
		if err := c.Validate(); err != nil {
			t.Fatal(err)
		}
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v", field, err)
		}
	}
	c := peertest.Config("n1", nil)
	c.Listen, c.Plaintext = "0.0.0.0:0", true
	if err := c.Validate(); err != nil {
		t.Errorf("plaintext was allowed: %v", err)
	}
}
