package h2

import (
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// readBytes is the buffer of a WebSocket for what its client sends, as of one with TLS over
// HTTP/1.1.
const readBytes = 2 << 10

// stream is a WebSocket in a connection of HTTP/2, as an engine has it. What the client
// sends comes through a pipe: a deadline for reads from net/http would end the stream.
type stream struct {
	net.Conn          // the engine's end of the pipe, for reading
	sent     net.Conn // its other end
	link     Ends     // below
	answer   *response

	done   chan struct{} // closed when the engine wants no more of the client
	ending sync.Once
	over   atomic.Bool // set before done is closed
	reset  atomic.Bool // the client has cut the stream, or lost the connection
}

func newStream(link Ends, w *response) *stream {
	s := &stream{link: link, answer: w, done: make(chan struct{})}
	s.Conn, s.sent = net.Pipe()
	return s
}

// carry passes on what the client sends, until the stream is over.
func (s *stream) carry(r *http.Request) {
	buf := make([]byte, readBytes)
	for {
		n, err := r.Body.Read(buf)
		if n > 0 {
			if _, closed := s.sent.Write(buf[:n]); closed != nil {
				break
			}
		}
		if err != nil {
			s.reset.Store(err != io.EOF && !s.over.Load())
			break
		}
	}
	s.sent.Close()
	<-s.done
}

// Read implements net.Conn.
func (s *stream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if err == io.EOF && s.reset.Load() {
		err = syscall.ECONNRESET
	}
	return n, err
}

// Write implements net.Conn.
func (s *stream) Write(b []byte) (int, error) { return s.answer.send(b) }

// SetDeadline implements net.Conn.
func (s *stream) SetDeadline(t time.Time) error {
	s.SetWriteDeadline(t) // an error means that the stream is over
	return s.Conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (s *stream) SetWriteDeadline(t time.Time) error { return s.answer.SetWriteDeadline(t) }

// LocalAddr implements net.Conn.
func (s *stream) LocalAddr() net.Addr { return s.link.LocalAddr() }

// RemoteAddr implements net.Conn.
func (s *stream) RemoteAddr() net.Addr { return s.link.RemoteAddr() }

// NetConn is the TCP connection, which knows how it has ended; nil: there is none.
func (s *stream) NetConn() net.Conn {
	if secure, ok := s.link.(interface{ NetConn() net.Conn }); ok {
		return secure.NetConn()
	}
	return nil
}

// CloseWrite ends the stream, as net/http cannot end one side of it alone. The engine reads
// the end of the client's side.
func (s *stream) CloseWrite() error {
	s.ending.Do(func() {
		s.over.Store(true)
		s.answer.seal()
		s.sent.Close()
		s.answer.SetReadDeadline(past) // carry reads no more
		close(s.done)
	})
	return nil
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.CloseWrite()
	return s.Conn.Close()
}
