//go:build slow

package transport

import (
	"bytes"
	"net"
	"sync"
	"testing"
	"time"
)

// packets is a UDP proxy between one client and a server. It holds back the server's
// packets until the answers callback returns true, and records what the client has sent up
// to that point. An attacker could replay those packets, because they depend on neither the
// handshake keys nor the connection ID that the server assigns.
type packets struct {
	listen  net.PacketConn
	server  net.Conn
	answers func() bool

	mu     sync.Mutex
	client net.Addr // guarded by mu
	begun  bool     // guarded by mu; the client has received a response
	early  [][]byte // guarded by mu
}

func passPackets(t *testing.T, to string, answers func() bool) *packets {
	t.Helper()
	listen, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, err := net.Dial("udp", to)
	if err != nil {
		t.Fatal(err)
	}
	p := &packets{listen: listen, server: server, answers: answers}
	var passing sync.WaitGroup
	passing.Go(p.there)
	passing.Go(p.back)
	t.Cleanup(func() {
		listen.Close()
		server.Close()
		passing.Wait()
	})
	return p
}

func (p *packets) there() {
	b := make([]byte, 2048)
	for {
		n, from, err := p.listen.ReadFrom(b)
		if err != nil {
			return
		}
		p.mu.Lock()
		p.client = from
		if !p.begun {
			p.early = append(p.early, bytes.Clone(b[:n]))
		}
		p.mu.Unlock()
		p.server.Write(b[:n])
	}
}

func (p *packets) back() {
	var kept [][]byte
	for {
		b := make([]byte, 2048)
		n, err := p.server.Read(b)
		if err != nil {
			return
		}
		kept = append(kept, b[:n])
		if !p.answers() {
			continue // QUIC retransmits unacknowledged packets
		}
		p.mu.Lock()
		to := p.client
		p.begun = true
		p.mu.Unlock()
		for _, packet := range kept {
			p.listen.WriteTo(packet, to)
		}
		kept = nil
	}
}

// TestHTTP3_EarlyData verifies that a returning client may send its handshake and first
// message as early data. The session starts only when the TLS handshake completes, so a
// replay never starts a session.
func TestHTTP3_EarlyData(t *testing.T) {
	r := newRig(t, overHTTP3, rigOptions{edge: func(c *Config) { c.HeaderTimeout = time.Second }})
	c := newQUICClient()
	c.connect(r, r.secure)
	between := passPackets(t, r.secure, func() bool { return r.counts.hurried() > 0 })
	c.connect(r, between.listen.LocalAddr().String())
	copied, err := net.Dial("udp", r.secure)
	if err != nil {
		t.Fatal(err)
	}
	defer copied.Close()
	between.mu.Lock()
	early := between.early
	between.mu.Unlock()
	r.until("a copy is answered, as the server has forgotten the connection", func() bool {
		for _, packet := range early {
			copied.Write(packet)
		}
		return r.counts.hurried() > 1
	})
	r.until("it is over", func() bool { return r.system.Conns() == 0 && r.sockets() == 0 })
	r.counts.with(func() {
		if r.counts.opened != 2 || r.counts.secured[true] != 1 {
			t.Errorf("got %d connections, %d of them resumed: want 2 and 1, those of the client",
				r.counts.opened, r.counts.secured[true])
		}
	})
}
