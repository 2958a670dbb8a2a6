package harness

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/proto/cause"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/testkit"
)

// Swarm is a large group of raw JSON connections that record the publications they receive.
// Each connection has a reader goroutine with a small stack.
type Swarm struct {
	// Immutable after NewSwarm.
	t       *testing.T
	peers   []*SwarmPeer
	reading sync.WaitGroup // tracks the reader goroutines

	mu  sync.Mutex
	err error // guarded by mu; first unexpected disconnect
	got int   // guarded by mu; total publications received
}

// SwarmPeer is one connection in a Swarm. Its unexported fields are guarded by Swarm.mu.
type SwarmPeer struct {
	wsclient.Raw
	Channels []string
	up       bool                // true while the reader goroutine is running
	got      map[string][]string // payloads received, by channel
}

// NewSwarm connects n peers and subscribes peer i to channels(i). The connections are
// closed when the test ends.
func NewSwarm(t *testing.T, h *Process, n int, channels func(i int) []string) *Swarm {
	t.Helper()
	NeedFiles(t, n+1000)
	s := &Swarm{t: t, peers: make([]*SwarmPeer, n)}
	t.Cleanup(func() {
		s.CloseAll(func(int, *SwarmPeer) {})
		s.reading.Wait()
	})
	InParallel(t, n, 8, func(i int) error {
		s.peers[i] = &SwarmPeer{Channels: channels(i), got: map[string][]string{}}
		return s.connect(h, s.peers[i])
	})
	return s
}

// InParallel calls do for each index below n, on the given number of goroutines. It fails the test if a call fails.
func InParallel(t testing.TB, n, workers int, do func(i int) error) {
	t.Helper()
	errs := make([]error, workers)
	var group sync.WaitGroup
	for w := range workers {
		group.Go(func() {
			for i := w; i < n && errs[w] == nil; i += workers {
				errs[w] = do(i)
			}
		})
	}
	group.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// connect subscribes a peer to its channels and starts its reader.
func (s *Swarm) connect(h *Process, p *SwarmPeer) error {
	if err := p.Dial(h); err != nil {
		return err
	}
	if _, err := p.Join(p.Channels); err != nil {
		p.Conn.Close()
		return err
	}
	_ = p.Conn.SetDeadline(time.Time{}) // cannot fail on an open connection
	s.mu.Lock()
	defer s.mu.Unlock()
	p.up = true
	s.reading.Go(func() { s.read(p) })
	return nil
}

// Dial opens the connection and performs the WebSocket handshake.
func (p *SwarmPeer) Dial(h *Process) error {
	conn, err := dialEdge(h)
	if err != nil {
		return err
	}
	p.Raw = wsclient.Raw{Conn: conn}
	return p.FinishHandshake(wsclient.Handshake(h.Edge, ""))
}

// read records the publications that a peer receives, until the peer's connection closes.
func (s *Swarm) read(p *SwarmPeer) {
	for up := true; up; {
		r, err := p.Next()
		s.mu.Lock()
		switch {
		case !p.up:
		case err != nil:
			s.err = cmp.Or(s.err, err)
			p.close()
		case r.Publication != nil:
			p.got[r.Publication.Channel] = append(p.got[r.Publication.Channel], string(r.Publication.Data))
			s.got++
		}
		up = p.up
		s.mu.Unlock()
	}
}

// close closes the peer's socket. The caller must hold Swarm.mu.
func (p *SwarmPeer) close() {
	p.up = false
	p.Conn.Close()
}

// Await waits until the peers have received n publications in total. It fails the test if a
// connection closes or the count exceeds n.
func (s *Swarm) Await(n int) {
	s.t.Helper()
	testkit.Eventually(s.t, fmt.Sprintf("the swarm receives %d publications", n), func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.got >= n || s.err != nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		s.t.Fatalf("a connection in the swarm closed: %v", s.err)
	}
	if s.got != n {
		s.t.Errorf("the swarm received %d publications, want %d", s.got, n)
	}
}

// Check verifies that every subscriber of a channel received exactly the given payloads.
func (s *Swarm) Check(channel string, want []string) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range s.peers {
		if slices.Contains(p.Channels, channel) && !slices.Equal(p.got[channel], want) {
			s.t.Fatalf("peer %d received %d publications on %s, want %d: %v",
				i, len(p.got[channel]), channel, len(want), clipList(p.got[channel]))
		}
	}
}

func clipList(list []string) []string { return list[:min(len(list), 20)] }

// CloseAll calls the given function for each connected peer and then closes the peer's
// socket.
func (s *Swarm) CloseAll(how func(i int, p *SwarmPeer)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, p := range s.peers {
		if p != nil && p.up {
			how(i, p)
			p.close()
		}
	}
}

// SayGoodbye sends a close frame.
func (p *SwarmPeer) SayGoodbye() {
	_ = p.WriteClose(cause.ClientClosed) // if the write fails, the node's metrics will show a different close cause
}

// Reset configures the socket to send a TCP reset when it is closed.
func (p *SwarmPeer) Reset() { _ = p.Conn.(*net.TCPConn).SetLinger(0) } // cannot fail on an open connection

// Number returns the payload of the nth publication.
func Number(n int) []byte {
	b, _ := json.Marshal(map[string]int{"n": n}) // cannot fail for a map of ints
	return b
}

// Since returns the elapsed time, rounded to milliseconds for logging.
func Since(begin time.Time) time.Duration { return time.Since(begin).Round(time.Millisecond) }
