package sse

import (
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"hawser/edge/frame"
)

// streamConn adapts an event stream that net/http writes to net.Conn, for the goroutine engine.
type streamConn struct {
	net.Conn // the engine reads from this end of a pipe
	stream
	commands net.Conn // commands are written to this end of the pipe
	control  *http.ResponseController
	started  chan struct{} // closed once the engine has read the client's initial commands
	done     chan struct{} // closed by Close; nothing is written to c.out afterward
	closing  sync.Once
	replies  sync.WaitGroup // goroutines started by sendAfter; they exit when done is closed
	closed   bool           // guarded by mu
}

const (
	commandWait = 5 * time.Second // how long the engine may take to read commands
	endWait     = time.Second     // time allowed to finish the HTTP response; clients treat a truncated response as an error
)

// Receive implements Receiver.
func (c *streamConn) Receive(frames []byte) error {
	select {
	case <-c.started:
		return c.send(frames)
	case <-c.done:
		return ErrNoStream
	}
}

func (c *streamConn) send(frames []byte) error {
	c.commands.SetWriteDeadline(time.Now().Add(commandWait))
	if _, err := c.commands.Write(frames); err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return ErrBusy
		}
		return ErrNoStream
	}
	return nil
}

// sendAfter implements sender. It sends asynchronously, because it is called from Write and
// the engine may not be reading at that point. If the engine does not accept the frame in
// time, the event stream is closed.
func (c *streamConn) sendAfter(delay time.Duration, op frame.Opcode, payload []byte) {
	c.replies.Go(func() {
		select {
		case <-time.After(delay):
			if errors.Is(c.send(clientFrame(op, payload)), ErrBusy) {
				c.Close()
			}
		case <-c.done:
		}
	})
}

// Write implements net.Conn. The buffer must contain only complete WebSocket frames.
func (c *streamConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	c.translate(b, c)
	return len(b), c.flush()
}

// flush sends the events that were written. If the request was refused, the error response is sent
// when the HTTP handler returns.
func (c *streamConn) flush() error {
	if !c.out.started {
		return nil
	}
	return c.control.Flush()
}

// CloseWrite closes the command pipe so that the engine reads EOF. After a protocol
// violation, the engine waits for this EOF before closing the connection.
func (c *streamConn) CloseWrite() error { return c.commands.Close() }

// SetDeadline implements net.Conn.
func (c *streamConn) SetDeadline(t time.Time) error {
	c.control.SetWriteDeadline(t) // fails if the response has already ended
	return c.Conn.SetDeadline(t)
}

// Close implements net.Conn. If a write is in progress, it is interrupted and the response
// is aborted.
func (c *streamConn) Close() error {
	c.closing.Do(func() {
		c.Conn.Close()
		c.commands.Close()
		if !c.mu.TryLock() {
			c.control.SetWriteDeadline(time.Unix(1, 0))
			c.mu.Lock()
		}
		c.closed = true
		c.mu.Unlock()
		close(c.done)
	})
	return nil
}
