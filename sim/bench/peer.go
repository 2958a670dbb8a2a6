package bench

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
	"hawser/sim/bench/bare"
	"hawser/sim/testbed/ledger"
)

// peer holds the protocol state of one client connection. Received bytes are passed to
// peer.handleData, and frames are sent with loop.send. All fields are guarded by loop.mu.
type peer struct {
	loop        *loop
	index       int        // index of this connection among all connections of the scenario
	channel     string     // channel to subscribe to
	private     int        // number of additional channels requested so far; see --channels
	socket      socket     // network connection, provided by the I/O engine
	tls         *tlsClient // nil without TLS
	began       time.Duration
	phase       phase
	order       ledger.Sequence // counts from 1, whereas stamps count from 0
	in          []byte          // incomplete frame or HTTP response header, or nil
	text        []byte          // fragments of an incomplete message, or nil
	number      uint32          // sequence number of the next message in the echo scenario
	waits       bool            // in the echo scenario, true if the last publication was rejected and must be retried
	pingPending bool            // true while a ping command awaits its response; used by `hawser bench crowd`
	visit       *visit          // links this connection to its client in the cluster benchmark; nil in other benchmarks
}

// phase is the state of a peer's connection.
type phase uint8

const (
	upgrading  phase = iota // waiting for the TCP connection or the upgrade response
	connecting              // the connect and subscribe commands were sent
	ready                   // subscribed
	stalled                 // subscribed, but the client has deliberately stopped reading
	gone                    // closed by the client or the server
)

const (
	maxHead    = 16 << 10 // size limit of the HTTP response header, in bytes
	maxMessage = 8 << 20  // size limit of a received message, in bytes
)

// upgradeRequest returns the HTTP upgrade request, which is the same for all connections of
// a scenario.
func upgradeRequest(u *url.URL, subprotocol string) []byte {
	if subprotocol != "" {
		subprotocol = "Sec-WebSocket-Protocol: " + subprotocol + "\r\n"
	}
	return fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n%s\r\n",
		u.RequestURI(), u.Host, bare.Key, subprotocol)
}

// handleData processes the next bytes from the socket. If it returns an error, the
// connection is closed.
func (p *peer) handleData(b []byte) error {
	whole := b
	if p.in != nil {
		p.in = append(p.in, b...)
		whole = p.in
	}
	rest, err := p.consume(whole)
	switch {
	case err != nil:
		return err
	case len(rest) == 0:
		p.in = nil
	case p.in == nil || len(rest) != len(p.in):
		p.in = append([]byte(nil), rest...) // copy the bytes, because the event loop reuses b
	}
	return nil
}

// consume processes the HTTP response and all complete frames in b. It returns the
// remaining bytes.
func (p *peer) consume(b []byte) ([]byte, error) {
	if p.phase == upgrading {
		end := bytes.Index(b, []byte("\r\n\r\n"))
		if end < 0 {
			if len(b) > maxHead {
				return nil, errors.New("HTTP response header is too long")
			}
			return b, nil
		}
		if err := checkUpgrade(b[:end]); err != nil {
			return nil, err
		}
		b = b[end+4:]
		p.phase = connecting
		p.loop.join(p)
	}
	for p.phase != gone {
		h, size := frame.Next(b)
		if size == 0 || size > len(b) {
			if size > maxMessage {
				return nil, fmt.Errorf("frame of %d bytes exceeds the limit of %d", size, maxMessage)
			}
			return b, nil
		}
		if err := p.handleFrame(h, b[h.Offset:size]); err != nil {
			return nil, err
		}
		b = b[size:]
	}
	return nil, nil
}

func checkUpgrade(head []byte) error {
	line, _, _ := strings.Cut(string(head), "\r\n")
	if !strings.HasPrefix(line, "HTTP/1.1 101") {
		return fmt.Errorf("server responded with %q", line)
	}
	if !bytes.Contains(head, []byte(bare.Accept)) {
		return errors.New("the server sent an incorrect Sec-WebSocket-Accept header")
	}
	return nil
}

func (p *peer) handleFrame(h frame.Header, payload []byte) error {
	switch {
	case h.Masked:
		return errors.New("the server sent a masked frame")
	case h.Op == frame.Ping:
		p.loop.send(p, frame.Pong, payload)
		return nil
	case h.Op == frame.Close:
		return closeError(payload)
	case h.Op.Control():
		return nil
	case h.FIN && h.Op != frame.Continuation:
		return p.dialect().handleMessage(p, payload)
	}
	p.text = append(p.text, payload...)
	if len(p.text) > maxMessage {
		return fmt.Errorf("message exceeds %d bytes", maxMessage)
	}
	if !h.FIN {
		return nil
	}
	whole := p.text
	p.text = nil
	return p.dialect().handleMessage(p, whole)
}

func closeError(payload []byte) error {
	if len(payload) < 2 {
		return errors.New("closed by the server without a code")
	}
	code := cause.Code(binary.BigEndian.Uint16(payload))
	return fmt.Errorf("closed by the server: %d %s", code, payload[2:])
}

// audit returns the audit of the peer's client, or nil if the client has none.
func (p *peer) audit() *audit {
	if p.visit == nil {
		return nil
	}
	return p.visit.client.audit
}

// dialect returns the peer's protocol. Only audited clients can differ from their swarm.
func (p *peer) dialect() dialect {
	if a := p.audit(); a != nil && a.isCentrifugo {
		return centrifugal{}
	}
	return p.loop.swarm.dialect
}
