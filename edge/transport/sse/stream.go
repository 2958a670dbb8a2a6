package sse

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"net/http"
	"sync"
	"unique"

	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	"hawser/proto/codec"
)

// Receiver passes the client's frames to the engine.
type Receiver interface {
	// Receive returns ErrNoStream if the stream has ended, and ErrBusy if it can take the frames later.
	Receive(frames []byte) error
}

// stream converts the engine's outgoing WebSocket frames into events. It performs no I/O of its own.
type stream struct {
	inbox *inbox // immutable; nil if the stream is read-only

	mu       sync.Mutex
	out      output    // guarded by mu
	follower *follower // guarded by mu; nil if the stream was opened by POST
}

// inbox is the part of a stream that accepts commands.
type inbox struct {
	// Immutable once the inbox is registered.
	name, tenant, secret string
	protocol             codec.Protocol
	receiver             Receiver
}

// open writes the first event, which contains the event stream's name and secret. For a GET
// request, the event is buffered until the HTTP status of the response is known.
func (c *stream) open(w http.ResponseWriter, r *http.Request, name, tenant string, f *follower) {
	c.out, c.follower = *newOutput(w, r), f
	first := struct {
		Stream   string `json:"stream"`
		Secret   string `json:"secret,omitempty"`
		Protocol string `json:"protocol,omitempty"`
	}{Stream: name}
	if f == nil {
		first.Secret = rand.Text()
		c.inbox = &inbox{name: name, tenant: unique.Make(tenant).Value(), secret: first.Secret,
			protocol: admission.StreamProtocol(r)}
		if !c.inbox.protocol.Text() {
			first.Protocol = c.inbox.protocol.Subprotocol()
		}
	}
	data, _ := json.Marshal(first)
	if f != nil {
		c.out.writeRetry(0)
		c.out.writeEvent(eventStream, f.eventID(), data)
		return
	}
	c.out.writeEvent(eventStream, "", data)
	c.out.start()
}

// clientFrame encodes a frame as a client would.
func clientFrame(op frame.Opcode, payload []byte) []byte {
	return frame.AppendMasked(nil, op, payload, [4]byte{})
}

// commandFrame returns the commands as one client message. If there are no commands, it returns a
// frame that closes the connection normally.
func commandFrame(p codec.Protocol, commands []byte) []byte {
	if len(commands) == 0 {
		return clientFrame(frame.Close, frame.AppendClosePayload(nil, cause.ClientClosed, ""))
	}
	if !p.Text() {
		return clientFrame(frame.Binary, commands)
	}
	return clientFrame(frame.Text, commands)
}

// translate writes complete frames as events, and reports whether one was a close frame. The
// caller must hold c.mu.
func (c *stream) translate(frames []byte, engine sender) (closed bool) {
	for len(frames) > 0 {
		h, size := frame.Next(frames)
		payload := frames[h.Offset:size]
		frames = frames[size:]
		switch {
		case h.Op == frame.Ping: // send the pong on the client's behalf; TCP detects a dead client
			c.out.writeHeartbeat()
			engine.sendAfter(0, frame.Pong, nil)
		case h.Op == frame.Close:
			c.writeClose(payload)
			engine.sendAfter(0, frame.Close, bytes.Clone(payload))
			closed = true
		case h.Op == frame.Text && c.follower != nil:
			c.follower.handleText(payload, &c.out, engine)
		case h.Op == frame.Text:
			c.out.writeEvent("", "", payload)
		case h.Op == frame.Binary:
			c.out.writeEvent("", "", append(base64.StdEncoding.AppendEncode([]byte{'"'}, payload), '"'))
		}
	}
	return closed
}

// writeClose writes the code and reason of a close frame as the last event.
func (c *stream) writeClose(payload []byte) {
	var end struct {
		Code   cause.Code `json:"code"`
		Reason string     `json:"reason,omitempty"`
	}
	if len(payload) >= 2 {
		end.Code, end.Reason = cause.Code(binary.BigEndian.Uint16(payload)), string(payload[2:])
	}
	data, _ := json.Marshal(end)
	if c.follower != nil {
		c.follower.handleClose(end.Code, data, &c.out)
		return
	}
	c.out.writeEvent(eventClose, "", data)
}
