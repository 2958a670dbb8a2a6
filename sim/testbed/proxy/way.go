package proxy

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"time"
)

// chunk is the result of one read from a socket: either data or the end of the input.
type chunk struct {
	data []byte
	due  time.Time // when the chunk should be delivered
	end  error     // error that ended the input; non-nil only in the final chunk
}

const (
	readBytes  = 16 << 10 // size of the read buffer
	waysChunks = 32       // number of chunks that can be in flight before the sender blocks
)

// way is one direction of a proxied connection.
type way struct {
	// Immutable after newWay.
	stream   *stream
	from, to string
	chunks   chan chunk    // never closed; the last chunk sent has a non-nil "end" field
	ended    chan struct{} // closed when the read method returns

	reader, writer ruleCache // owned by the read and write goroutines, respectively
}

// ruleCache is one goroutine's cached view of the network rules.
type ruleCache struct {
	random  *rand.Rand
	toxic   Toxic
	changed <-chan struct{}
}

func newWay(s *stream, from, to string) *way {
	return &way{stream: s, from: from, to: to, chunks: make(chan chunk, waysChunks), ended: make(chan struct{}),
		reader: ruleCache{random: s.network.random()}, writer: ruleCache{random: s.network.random()}}
}

// currentToxic returns the impairments in effect. It refreshes the cache if the rules have
// changed.
func (w *way) currentToxic(l *ruleCache) Toxic {
	select {
	case <-l.changed: // never selected on the first call, when l.changed is nil
	default:
		if l.changed != nil {
			return l.toxic
		}
	}
	l.toxic, l.changed = w.stream.network.conditionsBetween(w.from, w.to)
	return l.toxic
}

// read queues the data that it receives from src, until src closes.
func (w *way) read(src net.Conn) {
	defer func() {
		close(w.ended)
		if w.stream.gone.Add(1) == 2 {
			close(w.stream.over)
		}
	}()
	buffer := make([]byte, readBytes)
	var last time.Time
	var sum int64
	for {
		n, err := src.Read(buffer)
		t, now := w.currentToxic(&w.reader), time.Now()
		if limit := t.LimitData; limit > 0 && sum+int64(n) >= limit {
			n, err = int(max(0, limit-sum)), io.EOF
		}
		sum += int64(n)
		if due := now.Add(t.delay(n, w.reader.random)); due.After(last) {
			last = due
		}
		if n > 0 && !w.send(chunk{data: append([]byte(nil), buffer[:n]...), due: last}) {
			return
		}
		if err != nil {
			w.send(chunk{due: last.Add(t.SlowClose), end: err})
			return
		}
	}
}

func (w *way) send(c chunk) bool {
	select {
	case w.chunks <- c:
		return true
	case <-w.stream.done:
		return false
	}
}

// write delivers queued chunks to dst until the connection ends.
func (w *way) write(dst net.Conn) {
	for {
		var c chunk
		select {
		case c = <-w.chunks:
		case <-w.stream.done:
			return
		}
		if !w.awaitDelivery(c.due) {
			w.stream.drop(Reset)
			return
		}
		if c.end != nil {
			w.finish(dst, c.end)
			return
		}
		if err := w.writeShaped(dst, c.data); err != nil {
			w.stream.drop(Reset)
			return
		}
	}
}

// finish signals to dst that no more data will arrive.
func (w *way) finish(dst net.Conn, why error) {
	if errors.Is(why, syscall.ECONNRESET) {
		w.stream.drop(Reset)
		return
	}
	if half, canHalf := dst.(*net.TCPConn); canHalf {
		_ = half.CloseWrite() // the connection may already be closed
		return
	}
	_ = dst.Close() // an in-memory pipe cannot be half-closed
}

// awaitDelivery waits until the due time has passed and the link allows traffic. It returns
// false if the data can never be delivered.
func (w *way) awaitDelivery(due time.Time) bool {
	if !w.wait(time.Until(due), nil) {
		return false
	}
	for {
		t := w.currentToxic(&w.writer)
		select {
		case <-w.stream.silent:
			return w.wait(forever, nil)
		default:
		}
		switch {
		case t.ResetPeer > 0:
			w.wait(t.ResetPeer, nil)
			return false
		case t.Cut:
			if !w.wait(forever, w.writer.changed) {
				return false
			}
		case t.Timeout > 0:
			if w.wait(t.Timeout, w.writer.changed); w.currentToxic(&w.writer).Timeout > 0 {
				return false
			}
		default:
			return true
		}
	}
}

const forever = time.Duration(1<<63 - 1)

// wait returns true after d has elapsed or the "changed" channel is closed. It returns
// false if the connection is dropped. If there is no time limit, it also returns false when
// both sides have closed.
func (w *way) wait(d time.Duration, changed <-chan struct{}) bool {
	if d <= 0 {
		return true
	}
	var over <-chan struct{}
	if d == forever {
		over = w.stream.over
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-changed:
		return true
	case <-over:
		return false
	case <-w.stream.done:
		return false
	}
}

// writeShaped writes data to dst, applying the link's bandwidth limit and splitting the
// data as Toxic.Slicer specifies.
func (w *way) writeShaped(dst net.Conn, data []byte) error {
	for len(data) > 0 {
		t, piece := w.currentToxic(&w.writer), data
		if t.Slicer > 0 {
			piece = data[:min(t.Slicer, len(data))]
		}
		if t.Bandwidth > 0 { // write 50 ms worth of data at a time, so that a new bandwidth limit takes effect quickly
			piece = piece[:min(len(piece), max(1, t.Bandwidth/20))]
			if !w.wait(time.Duration(len(piece))*time.Second/time.Duration(t.Bandwidth), nil) {
				return net.ErrClosed
			}
		}
		if _, err := dst.Write(piece); err != nil {
			return err
		}
		if data = data[len(piece):]; len(data) > 0 && !w.wait(t.SlicerDelay, nil) {
			return net.ErrClosed
		}
	}
	return nil
}
