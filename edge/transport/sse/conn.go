package sse

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// streamConn adapts an event stream to net.Conn. It converts the engine's outgoing
// WebSocket frames into events, and converts the client's commands into frames for the
// engine to read.
type streamConn struct {
	net.Conn          // the engine reads from this end of a pipe
	commands net.Conn // commands are written to this end of the pipe
	tenant   string
	secret   string // authenticates commands; empty if the stream is read-only
	control  *http.ResponseController
	started  chan struct{} // closed once the engine has read the client's initial commands
	done     chan struct{} // closed by Close; nothing is written to c.out afterward
	closing  sync.Once
	replies  sync.WaitGroup // goroutines started by sendAfter; they exit when done is closed

	usesSecret atomic.Bool // set once a command includes the secret; later commands must also include it

	mu       sync.Mutex
	out      *output   // guarded by mu
	follower *follower // guarded by mu; nil if the stream was opened by POST
	closed   bool      // guarded by mu
}

const (
	commandWait = 5 * time.Second // how long the engine may take to read commands
	endWait     = time.Second     // time allowed to finish the HTTP response; clients treat a truncated response as an error
)

// open writes the first event, which contains the event stream's name and secret. For a GET
// request, the event is buffered until the HTTP status of the response is known.
func (c *streamConn) open(name string) {
	data, _ := json.Marshal(struct {
		Stream string `json:"stream"`
		Secret string `json:"secret,omitempty"`
	}{name, c.secret})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.follower != nil {
		c.out.writeRetry(0)
		c.out.writeEvent(eventStream, c.follower.eventID(), data)
		return
	}
	c.out.writeEvent(eventStream, "", data)
	c.out.start()
	c.out.flush() // any error is returned by the next write
}

// forwardCommands passes the commands to the engine as one client message. If there are no
// commands, it closes the connection normally.
func (c *streamConn) forwardCommands(commands []byte) error {
	if len(commands) == 0 {
		return c.send(frame.Close, frame.AppendClosePayload(nil, cause.ClientClosed, ""))
	}
	return c.send(frame.Text, commands)
}

func (c *streamConn) send(op frame.Opcode, payload []byte) error {
	c.commands.SetWriteDeadline(time.Now().Add(commandWait))
	if _, err := c.commands.Write(frame.AppendMasked(nil, op, payload, [4]byte{})); err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return errBusy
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
			if errors.Is(c.send(op, payload), errBusy) {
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
	for rest := b; len(rest) > 0; {
		h, size := frame.Next(rest)
		payload := rest[h.Offset:size]
		rest = rest[size:]
		switch {
		case h.Op == frame.Ping: // send the pong on the client's behalf; TCP detects a dead client
			c.out.writeHeartbeat()
			c.sendAfter(0, frame.Pong, nil)
		case h.Op == frame.Close:
			c.writeClose(payload)
			c.sendAfter(0, frame.Close, bytes.Clone(payload))
		case h.Op == frame.Text && c.follower != nil:
			c.follower.handleText(payload, c.out, c)
		case h.Op == frame.Text:
			c.out.writeEvent("", "", payload)
		}
	}
	return len(b), c.out.flush()
}

// writeClose writes the code and reason of a close frame as the last event. The caller must
// hold c.mu.
func (c *streamConn) writeClose(payload []byte) {
	var end struct {
		Code   cause.Code `json:"code"`
		Reason string     `json:"reason,omitempty"`
	}
	if len(payload) >= 2 {
		end.Code, end.Reason = cause.Code(binary.BigEndian.Uint16(payload)), string(payload[2:])
	}
	data, _ := json.Marshal(end)
	if c.follower != nil {
		c.follower.handleClose(end.Code, data, c.out)
		return
	}
	c.out.writeEvent(eventClose, "", data)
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
