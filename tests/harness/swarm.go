package harness

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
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

// SwarmPeer is one connection in a Swarm. Once it has connected, its fields are guarded by
// Swarm.mu.
type SwarmPeer struct {
	Conn     *net.TCPConn
	Channels []string
	In       []byte              // received bytes that have not been parsed yet, such as an incomplete frame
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
	const workers = 8
	errs := make([]error, workers)
	var group sync.WaitGroup
	for w := range workers {
		group.Go(func() {
			for i := w; i < n && errs[w] == nil; i += workers {
				s.peers[i] = &SwarmPeer{Channels: channels(i), got: map[string][]string{}}
				errs[w] = s.connect(h, s.peers[i])
			}
		})
	}
	group.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return s
}

// connect subscribes a peer to its channels and starts its reader.
func (s *Swarm) connect(h *Process, p *SwarmPeer) error {
	if err := p.Dial(h); err != nil {
		return err
	}
	commands := []byte(`[{"id":1,"connect":{}}`)
	for i, channel := range p.Channels {
		commands = fmt.Appendf(commands, `,{"id":%d,"subscribe":{"channel":%q}}`, i+2, channel)
	}
	err := p.Write(frame.Text, append(commands, ']'))
	if err == nil {
		err = p.awaitGranted()
	}
	if err != nil {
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
	conn, err := net.Dial("tcp", h.Edge)
	if err != nil {
		return err
	}
	_ = conn.SetDeadline(time.Now().Add(testkit.Patience)) // if this call fails, the next write also fails
	p.Conn, p.In = conn.(*net.TCPConn), nil
	if _, err := fmt.Fprintf(conn, "GET /ws/demo HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: hawser.v1.json\r\n\r\n", h.Edge); err != nil {
		return err
	}
	for {
		answer, rest, whole := bytes.Cut(p.In, []byte("\r\n\r\n"))
		switch {
		case whole && bytes.HasPrefix(answer, []byte("HTTP/1.1 101 ")):
			p.In = rest
			return nil
		case whole:
			return fmt.Errorf("handshake: %s", answer)
		}
		if err := p.Fill(); err != nil {
			return err
		}
	}
}

func (p *SwarmPeer) awaitGranted() error {
	for granted := 0; granted < len(p.Channels); {
		if err := p.Fill(); err != nil {
			return err
		}
		if err := p.Take(func(r Reply) error {
			switch {
			case r.Error != nil || r.Disconnect != nil:
				return fmt.Errorf("refused: %s", r.Text)
			case r.Subscribed != nil:
				granted++
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// Fill performs one read and appends the data to p.In.
func (p *SwarmPeer) Fill() error {
	var b [8 << 10]byte
	n, err := p.Conn.Read(b[:])
	p.In = append(p.In, b[:n]...)
	return err
}

// Write writes one unfragmented frame.
func (p *SwarmPeer) Write(op frame.Opcode, payload []byte) error {
	_, err := p.Conn.Write(frame.AppendMasked(nil, op, payload, [4]byte{7, 1, 9, 3}))
	return err
}

// Take consumes each complete message in p.In and passes it to visit.
func (p *SwarmPeer) Take(visit func(Reply) error) error {
	for {
		h, size := frame.Next(p.In)
		if size == 0 || size > len(p.In) {
			if p.In = slices.Clone(p.In); len(p.In) == 0 {
				p.In = nil
			}
			return nil
		}
		payload := p.In[h.Offset:size]
		p.In = p.In[size:]
		switch h.Op {
		case frame.Ping:
			if err := p.Write(frame.Pong, payload); err != nil {
				return err
			}
		case frame.Close:
			return fmt.Errorf("closed: %q", payload)
		case frame.Text:
			replies, err := parseReplies(payload)
			if err != nil {
				return err
			}
			for _, r := range replies {
				if err := visit(r); err != nil {
					return err
				}
			}
		}
	}
}

// read records the publications that a peer receives, until the peer's connection closes.
func (s *Swarm) read(p *SwarmPeer) {
	b := make([]byte, 2<<10)
	for {
		n, err := p.Conn.Read(b)
		s.mu.Lock()
		if !p.up {
			s.mu.Unlock()
			return
		}
		p.In = append(p.In, b[:n]...)
		if e := p.Take(func(r Reply) error {
			if r.Publication != nil {
				p.got[r.Publication.Channel] = append(p.got[r.Publication.Channel], string(r.Publication.Data))
				s.got++
			}
			return nil
		}); e != nil {
			err = e
		}
		if err != nil {
			s.err = cmp.Or(s.err, err)
			p.close()
		}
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
			s.t.Fatalf("peer %d received %d publications on %s, want %d: %v", i, len(p.got[channel]), channel, len(want), clipList(p.got[channel]))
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
	_ = p.Write(frame.Close, frame.AppendClosePayload(nil, cause.ClientClosed, "")) // if the write fails, the node's metrics will show a different close cause
}

// Reset configures the socket to send a TCP reset when it is closed.
func (p *SwarmPeer) Reset() { _ = p.Conn.SetLinger(0) } // cannot fail on an open connection

// Number returns the payload of the nth publication.
func Number(n int) []byte {
	b, _ := json.Marshal(map[string]int{"n": n}) // cannot fail for a map of ints
	return b
}

// Since returns the elapsed time, rounded to milliseconds for logging.
func Since(begin time.Time) time.Duration { return time.Since(begin).Round(time.Millisecond) }
