package client

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/frame"
	"hawser/proto/cause"
)

// maxHandshakeBytes limits the size of the server's response to the upgrade request.
const maxHandshakeBytes = 16 << 10

var errHandshakeTooLong = fmt.Errorf("handshake response exceeds %d bytes", maxHandshakeBytes)

// wire wraps the net.Conn that is passed to gws. It applies read and write deadlines, and
// ensures that nothing is written after the close frame. It also rejects invalid frames
// before gws sees them.
type wire struct {
	net.Conn     // Close closes both directions
	writeTimeout time.Duration
	silence      atomic.Int64 // read timeout in nanoseconds; 0 disables the timeout
	begun        time.Time
	readStart    atomic.Int64 // start of the current read, in nanoseconds relative to w.begun
	patience     atomic.Int64 // how much longer a read may wait after its timeout, in nanoseconds
	isOverdue    atomic.Bool  // the current read is using that additional time
	lateAfter    atomic.Int64 // a read that waits longer is late by the initial pong timeout, in nanoseconds
	doublings    atomic.Int64 // how many times late responses have doubled the pong timeout
	parts        atomic.Int64 // reads that ended in the middle of a message

	// Set before the handshake.
	onStall func() bool // called when a read times out; reports whether to wait longer
	onHeard func()      // called when data arrives during that wait

	// Set by the session goroutine before readLoop and writeLoop start.
	opened bool // the handshake is complete, so only frames follow

	// Owned by the session goroutine during the handshake, and by readLoop afterward.
	handshook int    // number of handshake bytes read
	ahead     []byte // bytes read from the socket but not yet returned
	buffer    []byte // backing array of w.ahead during the handshake
	guard     frame.Guard
	lateAt    time.Time // when data last arrived late
	ended     error     // error to return after all valid bytes have been read

	writeMu  sync.Mutex
	finished bool  // guarded by writeMu; the close frame was written, or a write failed
	writeErr error // guarded by writeMu; error from the failed write
}

func newWire(conn net.Conn, writeTimeout time.Duration, maxMessageBytes int) *wire {
	limits := frame.Limits{Role: frame.Client, MaxMessageBytes: maxMessageBytes}
	return &wire{Conn: conn, writeTimeout: writeTimeout, guard: frame.NewGuard(limits), begun: time.Now()}
}

// Read returns the handshake response one line at a time, and then only valid frames.
func (w *wire) Read(p []byte) (int, error) {
	switch {
	case len(p) == 0:
		return 0, nil
	case !w.opened:
		return w.readLine(p)
	case w.ended != nil:
		return 0, w.ended
	}
	n, err := w.fill(p)
	if n == 0 {
		return 0, err
	}
	ok, broken := w.guard.Scan(p[:n])
	if broken != nil {
		w.ended = broken
		w.writeCloseFrame(broken.Code, broken.Reason)
	} else if ok < n {
		w.ended = io.EOF // ignore data after a close frame (RFC 6455 §5.5.1)
	}
	if ok == 0 {
		return 0, w.ended
	}
	if !w.guard.AtBoundary() {
		w.parts.Add(1)
	}
	return ok, nil
}

// readLine returns at most one line of the handshake response. This stops the buffered
// reader in net/http from reading past the end of the headers. The frame guard therefore
// validates every frame, even a frame that arrives together with the response.
func (w *wire) readLine(p []byte) (int, error) {
	if w.handshook == 0 {
		if err := w.skipInterim(); err != nil {
			return 0, err
		}
	}
	if w.handshook > maxHandshakeBytes {
		return 0, errHandshakeTooLong
	}
	if len(w.ahead) == 0 {
		if w.buffer == nil {
			w.buffer = make([]byte, 1024)
		}
		n, err := w.Conn.Read(w.buffer)
		if n == 0 {
			return 0, err
		}
		w.ahead = w.buffer[:n]
	}
	n := 0
	for n < len(p) && n < len(w.ahead) {
		n++
		if w.ahead[n-1] == '\n' {
			break
		}
	}
	copy(p, w.ahead[:n])
	w.ahead = w.ahead[n:]
	w.handshook += n
	return n, nil
}

// fill returns any bytes left over from the handshake, and then reads from the socket.
func (w *wire) fill(p []byte) (int, error) {
	if len(w.ahead) > 0 {
		n := copy(p, w.ahead)
		w.ahead = w.ahead[n:]
		return n, nil
	}
	w.buffer = nil
	if silence := time.Duration(w.silence.Load()); silence > 0 {
		now := time.Now()
		w.readStart.Store(int64(now.Sub(w.begun)))
		if err := w.SetReadDeadline(now.Add(silence)); err != nil {
			return 0, err
		}
	}
	n, err := w.Conn.Read(p)
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && w.patience.Load() > 0 && w.onStall() {
		n, err = w.readOverdue(p)
	}
	if n > 0 && w.doublings.Load() > 0 {
		w.reviewPongTimeout()
	}
	if isTimeout(err) {
		err = fmt.Errorf("no data received for %v: %w", w.silentFor().Round(time.Millisecond), err)
	}
	return n, err
}

// readOverdue continues a read that has timed out.
func (w *wire) readOverdue(p []byte) (int, error) {
	w.isOverdue.Store(true)
	defer w.isOverdue.Store(false)
	if err := w.SetReadDeadline(time.Now().Add(time.Duration(w.patience.Load()))); err != nil {
		return 0, err
	}
	n, err := w.Conn.Read(p)
	if n > 0 {
		w.doublings.Store(min(w.doublings.Load()+1, maxPongDoublings))
		w.lateAt = time.Now()
		w.onHeard()
	}
	return n, err
}

// reviewPongTimeout resets the pong timeout if no data has been late for calmPeriod. It must be
// called when a read has returned data.
func (w *wire) reviewPongTimeout() {
	if w.silentFor() > time.Duration(w.lateAfter.Load()) {
		w.lateAt = time.Now()
	} else if time.Since(w.lateAt) > calmPeriod {
		w.doublings.Store(0)
	}
}

// silentFor returns how long the current read has been waiting.
func (w *wire) silentFor() time.Duration {
	return time.Since(w.begun) - time.Duration(w.readStart.Load())
}

// heardFor returns the age of the connection when data last arrived. Without a read timeout, that is
// not recorded, and the result is the present age.
func (w *wire) heardFor() time.Duration {
	if w.silence.Load() == 0 {
		return time.Since(w.begun)
	}
	return time.Duration(w.readStart.Load())
}

// limitRead makes the current read time out after d.
func (w *wire) limitRead(d time.Duration) {
	_ = w.SetReadDeadline(time.Now().Add(d)) // if this fails, the connection is broken and the read also fails
}

// setReadTimeout sets the timeout for the current read and all later reads. Zero means no
// timeout.
func (w *wire) setReadTimeout(silence time.Duration) {
	w.silence.Store(int64(silence))
	if silence > 0 {
		w.readStart.Store(int64(time.Since(w.begun)))
		// Apply the timeout to the read in progress. If this fails, the read fails too.
		_ = w.SetReadDeadline(time.Now().Add(silence))
	}
}

// violation returns the server's framing violation, or nil if there was none. It must be
// called from readLoop.
func (w *wire) violation() *frame.Violation {
	var v *frame.Violation
	errors.As(w.ended, &v)
	return v
}

// Write writes complete frames. After the close frame, it silently discards all writes,
// because gws sends a second close frame even though RFC 6455 §5.5.1 forbids further
// frames.
//
// After the handshake, Write does not report errors to gws. Otherwise, gws would close the
// connection and discard unread messages, such as a disconnect message with a retry delay.
// A broken connection is soon closed anyway by the kernel, the server or the read timeout.
// Write closes the connection itself only if the write times out.
func (w *wire) Write(p []byte) (int, error) {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	if w.finished {
		return len(p), nil
	}
	err := w.SetWriteDeadline(time.Now().Add(w.writeTimeout))
	if err == nil {
		_, err = w.Conn.Write(p)
	}
	if err == nil {
		return len(p), nil
	}
	if !w.opened {
		return 0, err
	}
	w.finished, w.writeErr = true, err
	if isTimeout(err) {
		_ = w.Conn.Close()
	}
	return len(p), nil
}

// writeError returns the error from the first failed write, or nil.
func (w *wire) writeError() error {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	return w.writeErr
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// writeCloseFrame writes the close frame and prevents further writes. If another write is in
// progress, it waits for that write, which is limited by the write timeout.
func (w *wire) writeCloseFrame(code cause.Code, reason string) {
	w.writeMu.Lock()
	defer w.writeMu.Unlock()
	if w.finished {
		return
	}
	w.finished = true
	if err := w.SetWriteDeadline(time.Now().Add(w.writeTimeout)); err != nil {
		return // the socket is already closed
	}
	_, _ = w.Conn.Write(closeFrame(code, reason)) // readLoop detects a broken connection
}

func closeFrame(code cause.Code, reason string) []byte {
	var payload [frame.MaxControlPayload]byte
	var key [4]byte
	rand.Read(key[:]) // crypto/rand.Read never fails
	return frame.AppendMasked(nil, frame.Close, frame.AppendClosePayload(payload[:0], code, reason), key)
}
