package tcp

import (
	"net"
	"sync"

	"hawser/actors/outbox"
)

// Recorder counts writes. Its methods must be cheap, safe for concurrent use, and
// non-blocking.
type Recorder interface {
	// Wrote records one write. The blocked argument is true if the socket did not accept
	// all of the data.
	Wrote(frames, bytes int, blocked bool)
}

// BlockingWriter is an outbox.Writer for connections whose writes can block, such as TLS
// connections. It coalesces small frames so that a burst is sent as one TLS record.
type BlockingWriter struct {
	Conn     net.Conn
	Recorder Recorder
}

var _ outbox.Writer = BlockingWriter{}

// joinBytes is the maximum size of a coalesced write, which is the size of one TLS record.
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
		if len(b) == 0 { // a single frame that is larger than a TLS record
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
