package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"unsafe"

	"hawser/actors/outbox"
	"hawser/edge/transport/tcp"
	"hawser/edge/transport/tlsrecord"
)

// tlsSocket is a pollSocket that carries TLS records.
//
// The loop's goroutine owns the reading half of the record layer. The writing half is guarded by
// the lock that serializes writes to the descriptor: the outbox's lock in stageOpen, and
// pollTunnel.mu in stageRelayed. In all other stages, only the loop writes.
type tlsSocket struct {
	pollSocket // must be the first field; see pollSocket.tls
	records    tlsrecord.Conn
	unsent     []byte // the part of the last sealed record that the socket has not accepted yet
}

// tls returns the tlsSocket that contains s. s.secure must be true. A pointer field would make
// every plain connection larger, and would add a cache miss to each delivery.
func (s *pollSocket) tls() *tlsSocket { return (*tlsSocket)(unsafe.Pointer(s)) }

// Format implements fmt.Formatter. Without it, fmt would print the secrets in the unexported
// records field.
func (s *tlsSocket) Format(f fmt.State, _ rune) { fmt.Fprintf(f, "TLS socket %d", s.fd) }

// sealBuffer is pooled scratch space for sealing one record.
type sealBuffer struct {
	parts  [outbox.MaxBatch][]byte
	sealed [tlsrecord.MaxSealedBytes]byte
}

var sealBuffers = sync.Pool{New: func() any { return new(sealBuffer) }}

// gather collects as much of bufs as fits in one record, skipping the first skip bytes. It never
// takes only the first byte of a buffer; see tlsSocket.write.
func (b *sealBuffer) gather(bufs [][]byte, skip int) (parts [][]byte, size int) {
	parts = b.parts[:0]
	for _, buf := range bufs {
		if skip >= len(buf) {
			skip -= len(buf)
			continue
		}
		buf, skip = buf[skip:], 0
		room := tlsrecord.MaxPlaintextBytes - size
		if len(buf) > room {
			if room > 1 {
				parts, size = append(parts, buf[:room]), size+room
			}
			break
		}
		parts, size = append(parts, buf), size+len(buf)
	}
	return parts, size
}

// write seals and sends as much of bufs as the socket accepts, like tcp.Writev. Each record takes
// one system call, and the next record is sealed only after the previous one has been sent.
//
// A sealed record cannot be withdrawn or sealed again. If the socket accepts only part of it,
// write keeps the rest and reports all of the record's data as written, except for the last byte.
// The caller offers that byte again, and write reports it once the record has been sent. Until
// then, the outbox is not empty and treats the last frame as partly written. It therefore waits
// for the socket to become writable, and never drops a frame that has been sealed.
func (s *tlsSocket) write(bufs [][]byte) (n int, blocked bool, err error) {
	if s.unsent != nil {
		sent, blocked, err := tcp.Send(uintptr(s.fd), s.unsent)
		s.unsent = s.unsent[sent:]
		if blocked || err != nil {
			return 0, blocked, err
		}
		s.unsent, n = nil, 1
	}
	b := sealBuffers.Get().(*sealBuffer)
	defer sealBuffers.Put(b)
	for {
		parts, size := b.gather(bufs, n)
		if size == 0 {
			return n, false, nil
		}
		sealed, err := s.records.Seal(b.sealed[:0], parts...)
		clear(parts)
		if err != nil {
			return n, false, err
		}
		// If Send fails, the record stays in s.unsent, and the next call reports the error.
		if sent, _, _ := tcp.Send(uintptr(s.fd), sealed); sent < len(sealed) {
			s.unsent = bytes.Clone(sealed[sent:])
			return n + size - 1, true, nil
		}
		n += size
	}
}

// sendAlert sends an alert if the socket accepts it immediately. Nothing can be written afterward.
func (s *tlsSocket) sendAlert(a tlsrecord.Alert) {
	if sealed, err := s.records.SealAlert(nil, a); err == nil && s.unsent == nil {
		tcp.Send(uintptr(s.fd), sealed)
	}
}

// receive implements pollSocket.receive. If valid data precedes an error or close_notify, receive
// returns the data first and the error from the next call.
func (s *tlsSocket) receive(buf []byte) (data []byte, more bool, err error) {
	if err := s.records.Err(); err != nil {
		return nil, false, err
	}
	ciphertext, more, err := s.receiveRaw(buf)
	if err != nil {
		return nil, false, err
	}
	data, err = s.records.Open(s.loop.plaintext[:0], ciphertext)
	return data, more || err != nil, nil
}

// close sends the final alert and overwrites the secrets. readErr is the result of the last read.
// No other goroutine may be able to write to the socket.
func (s *tlsSocket) close(readErr error) {
	h := s.loop.engine.handover
	if violation := h.countRecordError(s.records.Err()); violation != nil {
		if violation != tlsrecord.ErrPeerAlert {
			s.sendAlert(violation.Alert)
		}
	} else if readErr == nil || s.records.Err() == io.EOF {
		s.sendAlert(tlsrecord.CloseNotify)
	}
	s.records.Clear()
	s.unsent = nil
	h.polled.Add(-1)
}

// countRecordError counts and returns err if it is a tlsrecord.Error. Otherwise it returns nil.
func (h *tlsHandover) countRecordError(err error) *tlsrecord.Error {
	violation, ok := errors.AsType[*tlsrecord.Error](err)
	if ok {
		h.recordErrors[slices.Index(tlsrecord.Errors[:], violation)].Add(1)
	}
	return violation
}

// detachedTLS is a blocking net.Conn for a tlsSocket that is not in a loop. It serves the request for an
// event stream, and the rare clients that are relayed over a dedicated connection.
type detachedTLS struct {
	net.Conn
	socket   *tlsSocket // only the record layer is used
	handover *tlsHandover

	reading   sync.Mutex
	plaintext []byte // guarded by reading; data that Read has not returned yet

	writing sync.Mutex // guards the writing half of the record layer
	cleared sync.Once
}

// detach continues the connection on nc, a duplicate of the socket. If nc is nil, it overwrites
// the secrets and returns nil.
func (s *tlsSocket) detach(nc net.Conn) net.Conn {
	s.loop.engine.handover.polled.Add(-1)
	if nc == nil {
		s.records.Clear()
		return nil
	}
	return &detachedTLS{Conn: nc, socket: s, handover: s.loop.engine.handover}
}

// NetConn returns the underlying socket.
func (c *detachedTLS) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *detachedTLS) Read(p []byte) (int, error) {
	c.reading.Lock()
	defer c.reading.Unlock()
	for len(c.plaintext) == 0 && len(p) > 0 {
		if err := c.socket.records.Err(); err != nil {
			return 0, err
		}
		n, err := c.Conn.Read(p)
		if n == 0 {
			return 0, err
		}
		c.plaintext, _ = c.socket.records.Open(nil, p[:n]) // Err reports the error after the data
	}
	n := copy(p, c.plaintext)
	c.plaintext = c.plaintext[n:]
	return n, nil
}

// Write implements net.Conn. After an error, the connection must be closed.
func (c *detachedTLS) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for part := range slices.Chunk(p, tlsrecord.MaxPlaintextBytes) {
		sealed, err := c.socket.records.Seal(nil, part)
		if err == nil {
			_, err = c.Conn.Write(sealed)
		}
		if err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

// CloseWrite sends close_notify and a FIN.
func (c *detachedTLS) CloseWrite() error {
	c.writing.Lock()
	defer c.writing.Unlock()
	sealed, err := c.socket.records.SealAlert(nil, tlsrecord.CloseNotify)
	if err == nil {
		_, err = c.Conn.Write(sealed)
	}
	return errors.Join(err, tcp.Plain(c.Conn).CloseWrite())
}

// Close implements net.Conn.
func (c *detachedTLS) Close() error {
	err := c.Conn.Close() // ends any Read or Write that holds a lock
	c.cleared.Do(func() {
		c.reading.Lock()
		defer c.reading.Unlock()
		c.writing.Lock()
		defer c.writing.Unlock()
		c.handover.countRecordError(c.socket.records.Err())
		c.socket.records.Clear()
	})
	return err
}
