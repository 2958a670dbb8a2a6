package tcp

import (
	"net"
	"sync"

	"hawser/actors/outbox"
)

// Recorder counts writes. Calls are cheap, safe for concurrent use, and never block.
type Recorder interface {
	// Wrote counts one write: frames, bytes, and whether the socket was full.
	Wrote(frames, bytes int, blocked bool)
}

// BlockingWriter writes where a write may block: TLS, and connections that
// are no sockets. Small frames are joined, so that a burst is one TLS record.
type BlockingWriter struct {
	Conn     net.Conn
	Recorder Recorder
}

var _ outbox.Writer = BlockingWriter{}

// joinBytes is the largest write that is copied together: a TLS record.
const joinBytes = 16 << 10

var joinPool = sync.Pool{New: func() any { b := make([]byte, 0, joinBytes); return &b }}

// WriteBatch implements outbox.Writer.
func (w BlockingWriter) WriteBatch(bufs [][]byte) (n int, err error) {
	joined := joinPool.Get().(*[]byte)
	defer joinPool.Put(joined)
	for i := 0; i < len(bufs) && err == nil; {
		b := (*joined)[:0]
		for i < len(bufs) && len(b)+len(bufs[i]) <= joinBytes {
			b = append(b, bufs[i]...)
			i++
		}
		if len(b) == 0 { // one frame larger than a record
			b = bufs[i]
			i++
		}
		var wrote int
		wrote, err = w.Conn.Write(b)
		n += wrote
	}
	w.Recorder.Wrote(len(bufs), n, false)
	return n, err
}
