package message

import (
	"testing"

	"hawser/actors/outbox"
	"hawser/edge/frame"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// counter implements both Host and Conn for a Reader. It counts the messages.
type counter struct{ messages int }

func (c *counter) Message(bool, []byte)                      { c.messages++ }
func (c *counter) Receive([]*clientv1.ClientMessage, int)    {}
func (c *counter) Ping([]byte)                               {}
func (c *counter) Pong([]byte)                               {}
func (c *counter) Fail(cause.Code)                           {}
func (c *counter) SocketEnded(cause.Code, cause.End, uint64) {}
func (c *counter) Outbox() *outbox.Outbox                    { return nil }
func (c *counter) Closing() bool                             { return false }
func (c *counter) Closed(cause.Code)                         {}
func (c *counter) CountRead(int)                             {}
func (c *counter) Assemblers() *Assemblers                   { return nil }

// BenchmarkReader measures the cost of reading one small message, which should not
// allocate.
func BenchmarkReader(b *testing.B) {
	var in Reader
	in.Init(frame.Limits{})
	var c counter
	sent := frame.AppendMasked(nil, frame.Text, []byte(`{"id":7,"publish":{"channel":"room.1","data":{"text":"hello"}}}`), [4]byte{1, 2, 3, 4})
	buf := make([]byte, len(sent))
	b.ReportAllocs()
	for b.Loop() {
		copy(buf, sent) // restore the frame, because Feed unmasks it in place
		if !in.Feed(buf, &c, &c) || in.Failed() {
			b.Fatal("the reader gave up")
		}
	}
	if c.messages == 0 {
		b.Fatal("no message was read")
	}
}
