package message

import (
	"sync"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/edge/frame"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// Encoder makes the server's WebSocket frames. It has no state.
type Encoder struct {
	// CompressMinBytes is how long a message must be to be compressed for the
	// connections that agreed on it, RFC 7692 §6: below it the gain is not
	// worth the work. 0 compresses whatever gets shorter.
	CompressMinBytes int
}

var _ ports.Encoder = Encoder{}

// Message implements actors.Encoder.
func (e Encoder) Message(w ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
	op := frame.Binary
	if w.Protocol.Text() {
		op = frame.Text
	}
	scratch := scratchPool.Get().(*[]byte)
	encode := codec.AppendServer
	if w.Bytes {
		encode = codec.AppendServerBytes
	}
	payload := encode((*scratch)[:0], w.Protocol, m)
	var b []byte
	// A resume token is not compressed: the length of a frame would tell about
	// it beside text that others chose (CRIME).
	if w.Deflate && len(payload) >= e.CompressMinBytes && m.GetConnected() == nil {
		b = Deflated(op, payload)
	}
	if b == nil {
		b = frame.Append(make([]byte, 0, frame.Size(len(payload))), op, payload)
	}
	if cap(payload) <= maxScratchBytes {
		*scratch = payload
		scratchPool.Put(scratch)
	}
	return outbox.NewFrame(b)
}

// scratchPool lends payload buffers, so that a frame is allocated once, at its
// size: it may wait in an outbox.
var scratchPool = sync.Pool{New: func() any { return new([]byte) }}

const maxScratchBytes = 64 << 10

// Ping implements actors.Encoder.
func (Encoder) Ping() *outbox.Frame { return outbox.NewFrame(frame.Append(nil, frame.Ping, nil)) }

// Pong implements actors.Encoder.
func (Encoder) Pong(payload []byte) *outbox.Frame {
	return outbox.NewFrame(frame.Append(nil, frame.Pong, payload))
}

// Close implements actors.Encoder: the code and, as reason, the cause's name.
func (Encoder) Close(c cause.Code) *outbox.Frame {
	return outbox.NewFrame(frame.AppendClose(nil, c, cause.Of(c).Name))
}

// Goodbye is all that a client hears of a node that does not serve it: a
// disconnect message and the close frame.
func Goodbye(protocol codec.Protocol, d *clientv1.Disconnect, why string) []byte {
	m := Encoder{}.Message(ports.Wire{Protocol: protocol}, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Disconnect{Disconnect: d}})
	return frame.AppendClose(m.Bytes(), cause.Code(d.Code), why)
}
