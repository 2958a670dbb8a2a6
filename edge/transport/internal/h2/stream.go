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

// readBytes is the size of each WebSocket's read buffer. It matches the buffer used for TLS
// over HTTP/1.1.
const readBytes = 2 << 10

// stream adapts an HTTP/2 or HTTP/3 stream to net.Conn. The client's data passes through a
// pipe, because an expired read deadline in net/http would end the stream permanently.
type stream struct {
	net.Conn           // the engine reads from this end of the pipe
	input    net.Conn  // copyRequestBody writes to this end of the pipe
	link     Endpoints // the underlying connection
	response *response

	done      chan struct{} // closed when the engine has finished with the stream
	closeOnce sync.Once
	closed    atomic.Bool // set before the done channel is closed
	reset     atomic.Bool // the client reset the stream or lost the connection
}

func newStream(link Endpoints, w *response) *stream {
	s := &stream{link: link, response: w, done: make(chan struct{})}
	s.Conn, s.input = net.Pipe()
	return s
}

// copyRequestBody copies the client's data into the pipe. It returns once the engine has
// closed the stream.
func (s *stream) copyRequestBody(r *http.Request) {
	buf := make([]byte, readBytes)
	for {
		n, err := r.Body.Read(buf)
		if n > 0 {
			if _, closed := s.input.Write(buf[:n]); closed != nil {
				break
			}
		}
		if err != nil {
			s.reset.Store(err != io.EOF && !s.closed.Load())
			break
		}
	}
	s.input.Close()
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
func (s *stream) Write(b []byte) (int, error) { return s.response.send(b) }

// SetDeadline implements net.Conn.
func (s *stream) SetDeadline(t time.Time) error {
	s.SetWriteDeadline(t) // fails only if the stream has ended
	return s.Conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (s *stream) SetWriteDeadline(t time.Time) error { return s.response.SetWriteDeadline(t) }

// LocalAddr implements net.Conn.
func (s *stream) LocalAddr() net.Addr { return s.link.LocalAddr() }

// RemoteAddr implements net.Conn.
func (s *stream) RemoteAddr() net.Addr { return s.link.RemoteAddr() }

// NetConn returns the underlying TCP connection, so that callers can determine how it
// ended. It returns nil for HTTP/3.
func (s *stream) NetConn() net.Conn {
	if secure, ok := s.link.(interface{ NetConn() net.Conn }); ok {
		return secure.NetConn()
	}
	return nil
}

// CloseWrite ends the stream in both directions, because net/http cannot close only the
// response. The engine's next read returns io.EOF.
func (s *stream) CloseWrite() error {
	s.closeOnce.Do(func() {
		s.closed.Store(true)
		s.response.stopWrites()
		s.input.Close()
		s.response.SetReadDeadline(past) // unblocks copyRequestBody
		close(s.done)
	})
	return nil
}

// Close implements net.Conn.
func (s *stream) Close() error {
	s.CloseWrite()
	return s.Conn.Close()
}
