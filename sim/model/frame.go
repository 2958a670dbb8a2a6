package model

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// frame is what the bytes of a WebSocket frame stand for. Bytes are made as long
// as real ones, so that outboxes fill as they do, and say which frame it is: to
// encode and decode each would take half of the run.
type frame struct {
	message *clientv1.ServerMessage // of a data frame
	close   cause.Code              // of a close frame
	ping    bool
}

// frames are all of a run, by number.
type frames struct{ all []frame }

const frameNumberBytes = 8 // a uint64

func (f *frames) add(one frame, size int) *outbox.Frame {
	b := make([]byte, max(size, frameNumberBytes))
	binary.LittleEndian.PutUint64(b, uint64(len(f.all)))
	f.all = append(f.all, one)
	return outbox.NewFrame(b)
}

// of is the frame that begins b.
func (f *frames) of(b []byte) frame { return f.all[binary.LittleEndian.Uint64(b)] }

var _ ports.Encoder = (*frames)(nil)

// headerBytes is a server's frame header, RFC 6455 §5.2, up to 64 KiB.
const headerBytes = 4

// Message implements actors.Encoder.
func (f *frames) Message(_ ports.Wire, m *clientv1.ServerMessage) *outbox.Frame {
	size := headerBytes
	if p := m.GetPublication(); p != nil {
		size += len(p.Channel) + len(p.Data) + 12 // tags, lengths and a seq
	} else {
		size += proto.Size(m)
	}
	return f.add(frame{message: m}, size)
}

// Ping implements actors.Encoder.
func (f *frames) Ping() *outbox.Frame { return f.add(frame{ping: true}, 2) }

// Pong implements actors.Encoder.
func (f *frames) Pong(payload []byte) *outbox.Frame { return f.add(frame{}, 2+len(payload)) }

// Close implements actors.Encoder.
func (f *frames) Close(c cause.Code) *outbox.Frame { return f.add(frame{close: c}, headerBytes) }
