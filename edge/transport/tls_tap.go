package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"

	"hawser/edge/transport/tlsrecord"
)

// tlsTap sits between crypto/tls and a socket until the WebSocket handshake is complete. It
// collects what package tlsrecord needs to continue the connection, and it holds a slot of the
// handshakePool while crypto/tls is computing. After stop, it passes all calls through.
//
// Until stop is called, only the handshake's goroutine may use the tap.
type tlsTap struct {
	net.Conn
	ahead []byte    // bytes that were read from the socket but not yet passed to crypto/tls
	state *tapState // nil after stop
}

// tapState is the part of a tlsTap that is needed only until the handover. It is pooled.
type tapState struct {
	pool     *handshakePool // nil once the expensive part of the handshake is over
	working  bool           // the handshake holds a slot
	draining bool           // Read fails instead of passing on more input

	read, written recordTrail
	master        tlsrecord.Secret // the master secret of TLS 1.2
	buf           [4 << 10]byte    // backs tlsTap.ahead
}

var tapStates = sync.Pool{New: func() any { return new(tapState) }}

// recordTrail follows the records in one direction of a connection.
type recordTrail struct {
	secret  tlsrecord.Secret
	record  []byte // the latest record, which may be incomplete
	records uint64 // number of records started since the TLS handshake completed
	// random is the random value of the hello message in the first record. If that record does not
	// contain it, the value is wrong, which prevents the handover of a TLS 1.2 connection.
	random    [tlsrecord.RandomBytes]byte
	hasRandom bool
}

// randomOffset is where the random value starts in the first record, after the headers of the record
// and the message, and the protocol version (RFC 5246 §7.4.1).
const randomOffset = tlsrecord.HeaderBytes + 4 + 2

// missing returns the number of bytes that complete the latest record or its header.
func (r *recordTrail) missing() int {
	if len(r.record) < tlsrecord.HeaderBytes {
		return tlsrecord.HeaderBytes - len(r.record)
	}
	return tlsrecord.RecordBytes(r.record) - len(r.record)
}

// follow consumes bytes up to the end of the current record, and returns their number. b must not
// be empty.
func (r *recordTrail) follow(b []byte) (n int) {
	if r.missing() == 0 {
		if !r.hasRandom && len(r.record) > randomOffset {
			copy(r.random[:], r.record[randomOffset:])
		}
		r.hasRandom = true
		r.record = r.record[:0]
		r.records++
	}
	for n < len(b) && r.missing() > 0 {
		k := min(r.missing(), len(b)-n)
		r.record = append(r.record, b[n:n+k]...)
		n += k
	}
	return n
}

func (r *recordTrail) position() tlsrecord.Position {
	return tlsrecord.Position{Secret: r.secret, Record: r.record, MinSequence: max(r.records, 1) - 1}
}

func (r *recordTrail) reset() {
	clear(r.secret[:cap(r.secret)])
	*r = recordTrail{secret: r.secret[:0], record: r.record[:0]}
}

func newTLSTap(raw net.Conn, pool *handshakePool) *tlsTap {
	s := tapStates.Get().(*tapState)
	s.pool, s.draining = pool, false
	return &tlsTap{Conn: raw, state: s}
}

// tapOf returns the tap below nc, or nil if there is none.
func tapOf(nc net.Conn) *tlsTap {
	if secure, ok := nc.(*tls.Conn); ok {
		tap, _ := secure.NetConn().(*tlsTap)
		return tap
	}
	return nil
}

// NetConn returns the underlying socket.
func (t *tlsTap) NetConn() net.Conn { return t.Conn }

// Read implements net.Conn. It never returns bytes of two records in one call, because crypto/tls
// would keep the second record in a buffer that cannot be taken over.
func (t *tlsTap) Read(p []byte) (int, error) {
	s := t.state
	switch {
	case s == nil && len(t.ahead) == 0:
		return t.Conn.Read(p)
	case s == nil:
		n := copy(p, t.ahead)
		t.ahead = t.ahead[n:]
		return n, nil
	case s.draining:
		return 0, os.ErrDeadlineExceeded // crypto/tls remains usable after a read timeout
	case len(p) == 0:
		return 0, nil
	}
	if len(t.ahead) == 0 {
		s.releaseSlot()
		n, err := t.Conn.Read(s.buf[:])
		if n == 0 {
			return 0, err
		}
		t.ahead = s.buf[:n]
	}
	s.acquireSlot()
	n := s.read.follow(t.ahead[:min(len(p), len(t.ahead))])
	copy(p, t.ahead[:n])
	t.ahead = t.ahead[n:]
	return n, nil
}

// Write implements net.Conn.
func (t *tlsTap) Write(p []byte) (int, error) {
	if s := t.state; s != nil {
		s.releaseSlot()
		for rest := p; len(rest) > 0; {
			rest = rest[s.written.follow(rest):]
		}
	}
	return t.Conn.Write(p)
}

func (s *tapState) acquireSlot() {
	if s.working || s.pool == nil {
		return
	}
	if len(s.written.secret) > 0 { // only the client's Finished message remains, which is cheap to verify
		return
	}
	s.pool.acquire()
	s.working = true
}

func (s *tapState) releaseSlot() {
	if s.working {
		s.working = false
		s.pool.release()
	}
}

// handshakeEnded must be called when the TLS handshake has succeeded or failed. It does nothing
// if t is nil.
func (t *tlsTap) handshakeEnded() {
	if t != nil {
		s := t.state
		s.releaseSlot()
		s.pool, s.read.records, s.written.records = nil, 0, 0
	}
}

// positions returns the arguments for tlsrecord.Conn.Init.
func (t *tlsTap) positions(suite uint16) (read, written tlsrecord.Position, err error) {
	s := t.state
	if len(s.master) > 0 {
		s.read.secret, s.written.secret, err = tlsrecord.ExpandMaster(suite, s.master, s.read.random, s.written.random)
	}
	return s.read.position(), s.written.position(), err
}

// stop overwrites the collected secrets and makes the tap pass all calls through. It must be
// called before another goroutine uses the connection. It does nothing if t is nil or stopped.
func (t *tlsTap) stop() {
	if t == nil || t.state == nil {
		return
	}
	s := t.state
	s.releaseSlot()
	s.read.reset()
	s.written.reset()
	clear(s.master[:cap(s.master)])
	s.master = s.master[:0]
	t.ahead, t.state = append([]byte(nil), t.ahead...), nil
	tapStates.Put(s)
}

// drain appends to dst the data that crypto/tls has received but not yet returned, using buf as
// scratch space. It reports whether crypto/tls has stopped at a record boundary without an error.
func (t *tlsTap) drain(secure *tls.Conn, dst, buf []byte) (_ []byte, ok bool) {
	s := t.state
	s.draining = true
	defer func() { s.draining = false }()
	for {
		n, err := secure.Read(buf)
		dst = append(dst, buf[:n]...)
		if err != nil {
			return dst, errors.Is(err, os.ErrDeadlineExceeded) && s.read.missing() == 0 && s.written.missing() == 0
		}
	}
}
