package wsconform

import (
	"bufio"
	"bytes"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"hawser/proto/support/wakeup"
)

// Opcodes, the FIN bit and the mask bit, RFC 6455 §5.2.
const (
	cont = 0x0
	text = 0x1
	bin  = 0x2
	clos = 0x8
	ping = 0x9
	pong = 0xa
	fin  = 0x80
	mask = 0x80
)

// maxFrame is the size limit for a frame from the server, in bytes. It is four times the
// largest test message.
const maxFrame = 64 << 20

// frame encodes a masked WebSocket frame with the given first header byte, which need not
// be valid.
func frame(first byte, payload string) []byte {
	b := make([]byte, 0, len(payload)+14)
	b = append(b, first)
	switch n := len(payload); {
	case n < 126:
		b = append(b, mask|byte(n))
	case n < 1<<16:
		b = binary.BigEndian.AppendUint16(append(b, mask|126), uint16(n))
	default:
		b = binary.BigEndian.AppendUint64(append(b, mask|127), uint64(n))
	}
	b = append(b, keys[:4]...)
	start := len(b)
	b = append(b, payload...)
	for rest := b[start:]; len(rest) > 0; {
		rest = rest[subtle.XORBytes(rest, rest, keys):]
	}
	return b
}

// keys is the masking key repeated many times. A fixed key is sufficient in tests.
var keys = bytes.Repeat([]byte{0x9d, 0x02, 0xe7, 0x51}, 1024)

// whole builds an unfragmented frame.
func whole(op byte, payload string) []byte { return frame(fin|op, payload) }

// part builds a non-final fragment.
func part(op byte, payload string) []byte { return frame(op, payload) }

// closing builds a close frame with a code.
func closing(code int, reason string) []byte {
	return whole(clos, string([]byte{byte(code >> 8), byte(code)})+reason)
}

// event is a message or control frame received from the server.
type event struct {
	op   byte // opcode (text, bin, ping, pong or clos), or 0 for a protocol violation
	data string
	code int // close code, or noCode if the frame does not include a code
}

// noCode represents a close frame without a code (RFC 6455 §7.1.5).
const noCode = 1005

// String formats the event for reports, truncating long payloads.
func (e event) String() string {
	name := map[byte]string{text: "text", bin: "binary", ping: "ping", pong: "pong", clos: "close", 0: "bad frame"}[e.op]
	switch {
	case e.op == clos:
		return fmt.Sprintf("close %d %q", e.code, e.data)
	case len(e.data) > 32:
		return fmt.Sprintf("%s of %d bytes %q…", name, len(e.data), e.data[:24])
	default:
		return fmt.Sprintf("%s %q", name, e.data)
	}
}

// peer is the client side of one connection. It runs one goroutine, readLoop, which
// peer.close waits for.
type peer struct {
	conn     net.Conn
	deflated bool          // true if the server may compress messages
	news     chan struct{} // signaled when a message or control frame arrives or the connection closes; never closed
	done     chan struct{} // closed when readLoop exits

	// Accessed only by the goroutine that runs the test case.
	closeSent bool

	// Guarded by mu.
	mu    sync.Mutex
	got   []event
	ended bool // true once the connection has closed
}

func newPeer(conn net.Conn, deflated bool) *peer {
	p := &peer{conn: conn, deflated: deflated, news: make(chan struct{}, 1), done: make(chan struct{})}
	go p.readLoop()
	return p
}

// close ends the connection and waits for readLoop.
func (p *peer) close() {
	p.conn.Close()
	<-p.done
}

// write sends b and ignores errors, because a test case is judged only by what the server
// sends.
func (p *peer) write(b []byte, patience time.Duration) {
	p.conn.SetWriteDeadline(time.Now().Add(patience))
	p.conn.Write(b)
}

// wait blocks until cond returns true. It returns false on timeout. It calls cond with mu
// held, passing the events received so far.
func (p *peer) wait(patience time.Duration, cond func(got []event, ended bool) bool) bool {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for {
		p.mu.Lock()
		holds := cond(p.got, p.ended)
		p.mu.Unlock()
		if holds {
			return true
		}
		select {
		case <-p.news:
		case <-timeout.C:
			return false
		}
	}
}

// events returns a copy of the events received so far.
func (p *peer) events() []event {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.got)
}

// readLoop reads until the connection ends.
func (p *peer) readLoop() {
	defer close(p.done)
	r := messageReader{br: bufio.NewReader(p.conn), deflated: p.deflated}
	for {
		e, err := r.next()
		p.add(e, err)
		if err != nil {
			return
		}
	}
}

// add records a message or control frame from the server. If err is not nil, it records the
// end of the connection instead.
func (p *peer) add(e event, err error) {
	p.mu.Lock()
	if err == nil {
		p.got = append(p.got, e)
	} else {
		p.ended = true
	}
	p.mu.Unlock()
	wakeup.Send(p.news)
}

// messageReader reads frames from the server and reassembles messages.
type messageReader struct {
	br       *bufio.Reader
	deflated bool // true if compression was negotiated, so RSV1 may be set
	open     byte // opcode of the incomplete message, or 0
	packed   bool // true if the incomplete message is compressed
	data     []byte
}

// next returns the next message or control frame. It returns an invalid frame as an event
// with opcode 0.
func (r *messageReader) next() (event, error) {
	for {
		first, payload, err := r.readFrame()
		if err != nil {
			return event{}, err
		}
		op := first & 0x0f
		switch {
		case first&0x30 != 0, first&rsv1 != 0 && !(r.deflated && (op == text || op == bin)), op >= clos && first&fin == 0, op >= clos && len(payload) > 125:
			return event{data: fmt.Sprintf("first byte %#x with %d bytes", first, len(payload))}, nil
		case op == clos:
			return closeEvent(payload), nil
		case op == ping, op == pong:
			return event{op: op, data: string(payload)}, nil
		case op > bin, op == cont && r.open == 0, op != cont && r.open != 0:
			return event{data: fmt.Sprintf("opcode %d in a message of opcode %d", op, r.open)}, nil
		case op != cont:
			r.open, r.packed, r.data = op, first&rsv1 != 0, nil
		}
		r.data = append(r.data, payload...)
		if first&fin != 0 {
			return r.message(), nil
		}
	}
}

// message returns the fully reassembled WebSocket message and resets the reader.
func (r *messageReader) message() event {
	e := event{op: r.open, data: string(r.data)}
	if r.packed {
		data, err := inflate(e.data)
		e.data = data
		if err != nil {
			e = event{data: fmt.Sprintf("%d bytes that cannot be decompressed: %v", len(r.data), err)}
		}
	}
	r.open, r.data = 0, nil
	return e
}

// readFrame reads one frame from the server, which must be unmasked.
func (r *messageReader) readFrame() (first byte, payload []byte, err error) {
	var h [8]byte
	if _, err = io.ReadFull(r.br, h[:2]); err != nil {
		return 0, nil, err
	}
	first = h[0]
	n := uint64(h[1])
	switch {
	case n >= mask:
		return 0, nil, fmt.Errorf("wsconform: the server sent a masked frame")
	case n == 126:
		_, err = io.ReadFull(r.br, h[:2])
		n = uint64(binary.BigEndian.Uint16(h[:2]))
	case n == 127:
		_, err = io.ReadFull(r.br, h[:8])
		n = binary.BigEndian.Uint64(h[:8])
	}
	if err == nil && n > maxFrame {
		err = fmt.Errorf("wsconform: the server sent a frame of %d bytes", n)
	}
	if err != nil {
		return 0, nil, err
	}
	payload = make([]byte, n)
	_, err = io.ReadFull(r.br, payload)
	return first, payload, err
}

// closeEvent parses the payload of a close frame.
func closeEvent(payload []byte) event {
	switch len(payload) {
	case 0:
		return event{op: clos, code: noCode}
	case 1:
		return event{data: "close frame with a truncated code"}
	}
	return event{op: clos, code: int(payload[0])<<8 | int(payload[1]), data: string(payload[2:])}
}
