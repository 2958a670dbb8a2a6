package model

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// frame is a decoded WebSocket frame. Encoding and decoding real frames would consume half
// of the run time. The bytes on a socket therefore contain only an index into the table of
// frames. The index is padded to the frame's real size so that outboxes fill up at a
// realistic rate.
type frame struct {
	message *clientv1.ServerMessage // set for a data frame
	close   cause.Code              // set for a close frame
	ping    bool
}

// frames is the table of all frames sent during a run.
type frames struct{ all []frame }

const frameNumberBytes = 8 // size of a uint64

func (f *frames) add(one frame, size int) *outbox.Frame {
	b := make([]byte, max(size, frameNumberBytes))
	binary.LittleEndian.PutUint64(b, uint64(len(f.all)))
	f.all = append(f.all, one)
	return outbox.NewFrame(b)
}

// lookup returns the frame whose index is encoded at the start of b.
func (f *frames) lookup(b []byte) frame { return f.all[binary.LittleEndian.Uint64(b)] }

var _ ports.Encoder = (*frames)(nil)

// headerBytes is the header size of a server frame with a payload of up to 64 KiB (RFC
// 6455, section 5.2).
const headerBytes = 4

// Message implements ports.Encoder.
func (f *frames) Message(_ ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
	size := headerBytes
	if p := m.GetPublication(); p != nil {
		size += len(p.Channel) + len(p.Data) + 12 // field tags, lengths and the sequence number
	} else {
		size += proto.Size(m)
	}
	return f.add(frame{message: m}, size)
}

// Ping implements ports.Encoder.
func (f *frames) Ping() *outbox.Frame { return f.add(frame{ping: true}, 2) }

// Pong implements ports.Encoder.
func (f *frames) Pong(payload []byte) *outbox.Frame { return f.add(frame{}, 2+len(payload)) }

// Close implements ports.Encoder.
func (f *frames) Close(c cause.Code) *outbox.Frame { return f.add(frame{close: c}, headerBytes) }
