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

// streamConn is an event stream as a connection of the engine. What the engine writes
// are WebSocket frames, which become events; commands become frames that it reads.
type streamConn struct {
	net.Conn          // a pipe, on which the engine reads commands
	commands net.Conn // its other end
	tenant   string
	secret   string // that commands carry; "" if the stream accepts no commands
	control  *http.ResponseController
	begun    chan struct{} // closed by serve, when the engine has the commands that the stream was opened with
	done     chan struct{} // closed by Close, when nothing writes to out any more
	closing  sync.Once
	replies  sync.WaitGroup // of sendAfter; each ends with the stream at the latest

	usesSecret atomic.Bool // a command had the secret, so all later commands need it

	mu       sync.Mutex
	out      *output   // guarded by mu
	follower *follower // guarded by mu; nil if the stream was opened by POST
	over     bool      // guarded by mu
}

const (
	commandWait = 5 * time.Second // how long the engine may take to read commands
	endWait     = time.Second     // how long the end of the answer may take: browsers and proxies report one without
)

// open writes the first event, which has the name and the secret of the stream. The response
// to a GET is held back until the follower knows its status.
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
	c.out.flush() // the next write returns the error
}

// command hands commands to the engine as one message of the client; none close the
// connection normally.
func (c *streamConn) command(commands []byte) error {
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

// sendAfter implements sender. It is called by Write, during which the engine may not be
// reading. If the engine does not accept the frame, the stream ends.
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

// Write implements net.Conn: b has whole frames, as the engine writes them.
func (c *streamConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		return 0, net.ErrClosed
	}
	for rest := b; len(rest) > 0; {
		h, size := frame.Next(rest)
		payload := rest[h.Offset:size]
		rest = rest[size:]
		switch {
		case h.Op == frame.Ping: // TCP detects a client that has gone, so the pong is sent for it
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

// writeClose writes the code and reason of a close frame as the last event. It needs mu.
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

// CloseWrite tells the engine that the client is done: after its close frame it waits for
// nothing else of a client that broke the protocol.
func (c *streamConn) CloseWrite() error { return c.commands.Close() }

// SetDeadline implements net.Conn.
func (c *streamConn) SetDeadline(t time.Time) error {
	c.control.SetWriteDeadline(t) // fails when the answer is over
	return c.Conn.SetDeadline(t)
}

// Close implements net.Conn. A write under way ends at once, and breaks the answer off.
func (c *streamConn) Close() error {
	c.closing.Do(func() {
		c.Conn.Close()
		c.commands.Close()
		if !c.mu.TryLock() {
			c.control.SetWriteDeadline(time.Unix(1, 0))
			c.mu.Lock()
		}
		c.over = true
		c.mu.Unlock()
		close(c.done)
	})
	return nil
}
