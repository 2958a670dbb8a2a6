package network

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// dialed connects two hosts and returns both ends of the connection.
func dialed(t testing.TB, n *Network, a, b string) (client, server *Conn) {
	t.Helper()
	l, err := n.Host(b).Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := n.Host(a).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return c.(*Conn), s.(*Conn)
}

// inNetwork runs a test in a synctest bubble, on a network with 10 ms of latency.
func inNetwork(t *testing.T, f func(t *testing.T, n *Network)) {
	testkit.Bubble(t, func(t *testing.T) {
		n := New(1)
		n.SetDefault(always(Link{Latency: 10 * time.Millisecond}))
		f(t, n)
	})
}

func always(l Link) func(from, to string) Link { return func(string, string) Link { return l } }

// wantRead checks that the expected data arrives after the expected delay, with a tolerance
// of 10%.
func wantRead(t *testing.T, c net.Conn, want string, took time.Duration) {
	t.Helper()
	start := time.Now()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		t.Fatalf("read %q, %v, want %q", got, err, want)
	}
	wantTook(t, start, took)
}

func wantTook(t *testing.T, start time.Time, want time.Duration) {
	t.Helper()
	if got := time.Since(start); got < want*9/10 || got > want*11/10 {
		t.Errorf("took %v, want %v", got, want)
	}
}

// wantError checks that a read fails with the expected error after the expected delay, with
// a tolerance of 10%.
func wantError(t *testing.T, c net.Conn, want error, took time.Duration) {
	t.Helper()
	start := time.Now()
	if n, err := c.Read(make([]byte, 100)); n != 0 || !errors.Is(err, want) {
		t.Fatalf("read %d bytes, %v, want %v", n, err, want)
	}
	wantTook(t, start, took)
}

func TestAddresses(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		a, b := n.Host("a"), n.Host("b")
		if a.IP() != "10.0.0.1" || b.IP() != "10.0.0.2" || n.Host("a") != a || a.Name() != "a" {
			t.Errorf("hosts are %s and %s", a.IP(), b.IP())
		}
		for _, address := range []string{":80", "0.0.0.0:80", "127.0.0.1:80", "localhost:80", "10.0.0.2:80", "b:80"} {
			l, err := b.Listen("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			if got := l.Addr().(*net.TCPAddr).String(); got != "10.0.0.2:80" {
				t.Errorf("listen on %s: address %s", address, got)
			}
			if _, err := b.Listen("tcp", ":80"); !errors.Is(err, syscall.EADDRINUSE) {
				t.Errorf("second listener on %s: %v, want EADDRINUSE", address, err)
			}
			l.Close()
		}
		if _, err := b.Listen("tcp", "10.0.0.1:80"); !errors.Is(err, syscall.EADDRNOTAVAIL) {
			t.Errorf("listen on another host's address: %v, want EADDRNOTAVAIL", err)
		}
		c, s := dialed(t, n, "a", "b")
		if c.LocalAddr().String() != s.RemoteAddr().String() || c.RemoteAddr().String() != s.LocalAddr().String() {
			t.Errorf("%v to %v at one end, %v to %v at the other", c.LocalAddr(), c.RemoteAddr(), s.RemoteAddr(), s.LocalAddr())
		}
		c.Close()
		s.Close()
		if s := n.Stats(); s.Conns != 0 {
			t.Errorf("%d connections are left", s.Conns)
		}
	})
}

func TestDial(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		n.Host("b")
		dial := func(address string, timeout, took time.Duration, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			start := time.Now()
			if _, err := n.Host("a").DialContext(ctx, "tcp", address); !errors.Is(err, want) {
				t.Errorf("dial %s: %v, want %v", address, err, want)
			}
			wantTook(t, start, took)
		}
		dial("b:80", time.Second, 20*time.Millisecond, syscall.ECONNREFUSED)
		dial("10.0.9.9:80", time.Second, 0, syscall.EHOSTUNREACH)
		n.Cut("b", "a")
		dial("b:80", 5*time.Second, 5*time.Second, context.DeadlineExceeded)
		dial("b:80", time.Hour, 127*time.Second, syscall.ETIMEDOUT)
	})
}

func TestFullBacklog(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		l, err := n.Host("b").Listen("tcp", ":80")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		l.(*Listener).SetBacklog(1)
		start := time.Now()
		for _, took := range []time.Duration{20 * time.Millisecond, 1060 * time.Millisecond} {
			c, err := n.Host("a").DialContext(t.Context(), "tcp", "b:80")
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			wantTook(t, start, took)
			go func() { // accept only after the next dial has found the backlog full
				<-time.After(500 * time.Millisecond)
				s, _ := l.Accept()
				s.Close()
			}()
		}
		<-time.After(time.Second)
	})
}

// arrivals sends 50 segments from host "a" to host "b" and returns their arrival times.
func arrivals(t *testing.T, seed uint64, others ...string) (at []time.Duration) {
	testkit.Bubble(t, func(t *testing.T) {
		n := New(seed)
		n.SetDefault(always(Link{Latency: 5 * time.Millisecond, Jitter: 20 * time.Millisecond, Loss: 0.1}))
		for _, other := range others {
			c, s := dialed(t, n, other, "b")
			c.Write([]byte("x"))
			defer c.Close()
			defer s.Close()
		}
		c, s := dialed(t, n, "a", "b")
		defer c.Close()
		defer s.Close()
		for range 50 {
			start := time.Now()
			c.Write([]byte("x"))
			if _, err := s.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			at = append(at, time.Since(start))
		}
	})
	return at
}

func TestSameSeed(t *testing.T) {
	one := arrivals(t, 1)
	if again := arrivals(t, 1); !slices.Equal(one, again) {
		t.Errorf("seed 1 gave %v, then %v", one, again)
	}
	if other := arrivals(t, 2); slices.Equal(one, other) {
		t.Error("seed 2 gave the same as seed 1")
	}
	if more := arrivals(t, 1, "c", "d"); !slices.Equal(one, more) {
		t.Errorf("two more hosts made %v of %v", more, one)
	}
}

func TestOrder(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := New(1)
		n.SetDefault(always(Link{Latency: 5 * time.Millisecond, Jitter: 30 * time.Millisecond, Loss: 0.01, Slice: 3}))
		c, s := dialed(t, n, "a", "b")
		defer c.Close()
		defer s.Close()
		const lines = 2000
		go func() {
			for i := range lines {
				fmt.Fprintf(c, "%08d", i)
				if i%100 == 0 {
					<-time.After(time.Millisecond)
				}
			}
		}()
		buf := make([]byte, 8)
		for i := range lines {
			if _, err := io.ReadFull(s, buf); err != nil || string(buf) != fmt.Sprintf("%08d", i) {
				t.Fatalf("read %q, %v, want %08d", buf, err, i)
			}
		}
		c.Write(buf)
		<-time.After(time.Minute)
		if n, err := s.Read(buf); n != 3 {
			t.Errorf("read %d bytes, %v, want slices of 3", n, err)
		}
	})
}

func TestBandwidth(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		defer c.Close()
		defer s.Close()
		n.SetLink("a", "b", Link{Bandwidth: 100_000})
		sent := make([]byte, 1_000_000)
		c.Write(sent)
		wantRead(t, s, string(sent[:100_000]), time.Second)
		wantRead(t, s, string(sent[100_000:]), 9*time.Second)
	})
}

func TestCorrupt(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *Network) {
		c, s := dialed(t, n, "a", "b")
		defer c.Close()
		defer s.Close()
		n.SetLink("a", "b", Link{Corrupt: 1})
		c.Write([]byte{0, 0, 0, 0})
		got := make([]byte, 4)
		io.ReadFull(s, got)
		bits := 0
		for _, b := range got {
			for ; b > 0; b &= b - 1 {
				bits++
			}
		}
		if bits != 1 {
			t.Errorf("read %v, want one bit turned", got)
		}
	})
}

// TestHTTP verifies that net/http works over a single simulated connection, both in
// plaintext and with TLS and HTTP/2.
func TestHTTP(t *testing.T) {
	for _, secure := range []bool{false, true} {
		inNetwork(t, func(t *testing.T, n *Network) {
			l, err := n.Host("server").Listen("tcp", ":80")
			if err != nil {
				t.Fatal(err)
			}
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprint(w, r.Proto, r.RemoteAddr)
			}))
			server.Listener.Close()
			server.Listener, server.EnableHTTP2 = l, secure
			start, handshake := server.Start, time.Duration(0)
			if secure {
				start, handshake = server.StartTLS, 20*time.Millisecond
			}
			start()
			defer server.Close()
			client := server.Client()
			transport := client.Transport.(*http.Transport)
			transport.DialContext = n.Host("client").DialContext
			if secure {
				transport.TLSClientConfig.ServerName = "example.com" // matches the certificate
			}
			first := ""
			for _, took := range []time.Duration{40*time.Millisecond + handshake, 20 * time.Millisecond, 20 * time.Millisecond} {
				start := time.Now()
				resp, err := client.Get(server.URL)
				if err != nil {
					t.Fatal(err)
				}
				body, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				wantTook(t, start, took)
				if first == "" {
					first = string(body)
				}
				if string(body) != first || strings.HasPrefix(first, "HTTP/2") != secure {
					t.Errorf("answered %s, then %s: want one connection", first, body)
				}
			}
		})
	}
}
