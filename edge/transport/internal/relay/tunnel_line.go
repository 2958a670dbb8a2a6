package relay

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"hawser/edge/transport/tcp"
	"hawser/proto/support/wakeup"
)

// lineTunnel is the entry node's end of a relay over a trunk, as used by the goroutine
// engine. One goroutine reads from the client. A second goroutine runs while there is data
// for the client, because writes to a TLS connection can block.
type lineTunnel struct {
	// Immutable after requestLine.
	entry  *Entry
	client net.Conn
	line   *Line

	result   chan error    // capacity 1; receives the result of the relay request
	writable chan struct{} // capacity 1; signals that the relay line accepts data again

	writers sync.WaitGroup // counts writeLoop goroutines; at most one runs at a time

	mu        sync.Mutex
	hasResult bool   // guarded by mu
	writing   bool   // guarded by mu; writeLoop is running
	homeEOF   bool   // guarded by mu; the home node has finished sending
	stopped   bool   // guarded by mu; writeLoop must not be started again
	pending   []byte // guarded by mu; data waiting to be written to the client

	doneOnce sync.Once     // ensures that the done channel is closed only once
	done     chan struct{} // closed when no more data will be written to the client
}

var _ LineHandler = (*lineTunnel)(nil)

func newLineTunnel(e *Entry, client net.Conn) *lineTunnel {
	return &lineTunnel{
		entry:    e,
		client:   client,
		result:   make(chan error, 1),
		writable: make(chan struct{}, 1),
		done:     make(chan struct{}),
	}
}

// abort implements tunnel.
func (t *lineTunnel) abort() {
	t.client.Close()
	t.doneOnce.Do(func() { close(t.done) })
}

// requestLine opens a relay line to the home node and waits for the response. It returns
// ErrNeedsDedicated if the client cannot use a trunk.
func (t *lineTunnel) requestLine(r Request) error {
	first, err := r.Encode()
	if err != nil {
		return err
	}
	ctx, cancel := t.entry.openContext()
	defer cancel()
	key := t.entry.nextTrunkKey(r.Open.To, r.Addr)
	trunk, err := t.openLine(ctx, key, first)
	if err != nil {
		return err
	}
	select {
	case err = <-t.result:
	case <-ctx.Done():
		t.setResult(ErrTimeout) // has no effect if the response has just arrived
		if err = <-t.result; err == ErrTimeout {
			t.entry.RetireTrunk(key, trunk)
		}
	}
	if err != nil {
		t.line.Close()
	}
	return err
}

// setResult delivers the result of the relay request to requestLine. It returns false if a
// result was already delivered. After an error, the tunnel never writes to the client.
func (t *lineTunnel) setResult(err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.hasResult {
		return false
	}
	t.hasResult, t.stopped = true, err != nil
	t.result <- err
	return true
}

func (t *lineTunnel) openLine(ctx context.Context, key TrunkKey, first []byte) (*Trunk, error) {
	for {
		trunk, err := t.entry.awaitTrunk(ctx, key)
		if err != nil {
			return nil, err
		}
		t.mu.Lock()
		t.line = trunk.Open(t, first)
		t.mu.Unlock()
		if t.line != nil {
			return trunk, nil
		}
		t.entry.RetireTrunk(key, trunk) // the trunk has just closed or has run out of line IDs
	}
}

// run forwards the client's data until the connection ends, and then frees the client's
// admission slot.
func (t *lineTunnel) run(early []byte, remote netip.Addr) {
	err := t.send(early)
	if err == nil {
		err = tcp.ReadLoop(t.client, t.send)
	}
	t.line.SetEndReason(byte(tcp.ClassifyConnEnd(t.client, err)))
	if err == io.EOF { // forward the half-close, and wait for the home node's remaining data
		t.line.CloseWrite()
		late := time.NewTimer(t.entry.config.CloseTimeout)
		select {
		case <-t.done:
		case <-late.C:
		}
		late.Stop()
	}
	t.client.Close()
	t.line.Close()
	t.mu.Lock()
	t.stopped = true
	t.mu.Unlock()
	t.writers.Wait()
	t.entry.tunnels.remove(t)
	t.entry.recorder.TunnelClosed()
	t.entry.release(remote)
}

// send writes all of b to the relay line, blocking while the window is full. It discards the data
// if the home node has closed the relay line.
func (t *lineTunnel) send(b []byte) error {
	for len(b) > 0 {
		n := t.line.Write(b)
		t.entry.recorder.Relayed(n)
		b = b[n:]
		if len(b) == 0 {
			break
		}
		select {
		case <-t.writable:
		case <-t.done:
			return nil
		}
	}
	return nil
}

// HandleData implements LineHandler. The first frame is the home node's response to the
// relay request.
func (t *lineTunnel) HandleData(b []byte) {
	if t.setResult(ParseAnswer(b)) {
		t.line.Consume(len(b))
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pending = append(t.pending, b...)
	t.startWriter()
}

// HandleWritable implements LineHandler.
func (t *lineTunnel) HandleWritable() {
	wakeup.Send(t.writable)
}

// HandleEnd implements LineHandler.
func (t *lineTunnel) HandleEnd() {
	if t.setResult(net.ErrClosed) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.homeEOF = true
	t.startWriter()
}

// startWriter starts writeLoop unless it is already running or the tunnel has stopped. The
// caller must hold t.mu.
func (t *lineTunnel) startWriter() {
	if !t.writing && !t.stopped {
		t.writing = true
		t.writers.Go(t.writeLoop)
	}
}

// writeLoop writes buffered data to the client. If the home node has closed the relay line, it
// then half-closes the client's connection. The tunnel is aborted if a write takes longer
// than StallTimeout.
func (t *lineTunnel) writeLoop() {
	for {
		b, last := t.nextBatch()
		if last {
			t.halfClose()
		}
		if len(b) == 0 {
			return
		}
		t.client.SetWriteDeadline(time.Now().Add(t.entry.config.StallTimeout))
		n, err := t.client.Write(b)
		t.entry.recorder.Relayed(n)
		if err != nil {
			t.abort()
			return // t.writing stays true, so no other writer starts
		}
		t.line.Consume(n)
	}
}

// nextBatch removes and returns the buffered data. If there is none, it marks writeLoop as
// stopped. In that case, the boolean result reports whether the home node has finished
// sending.
func (t *lineTunnel) nextBatch() (b []byte, last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, t.pending = t.pending, nil
	t.writing = len(b) > 0
	return b, len(b) == 0 && t.homeEOF
}

// halfClose closes the sending half of the client's connection. The client must then close
// its own half within CloseTimeout.
func (t *lineTunnel) halfClose() {
	t.doneOnce.Do(func() { close(t.done) })
	half, ok := t.client.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		t.abort()
		return
	}
	t.client.SetDeadline(time.Now().Add(t.entry.config.CloseTimeout))
}
