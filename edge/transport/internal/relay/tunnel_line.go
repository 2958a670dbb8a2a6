package relay

import (
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"hawser/edge/transport/tcp"
)

// lineTunnel is a relayed client of the goroutine engine, in a line of a trunk.
// One goroutine reads the client; another writes to it while there is
// something, as a TLS connection can only be written to by waiting.
type lineTunnel struct {
	// Immutable after ask.
	entry  *Entry
	client net.Conn
	line   *Line

	answer chan error    // room for one, the home's
	room   chan struct{} // room for one: the line has some again

	writers sync.WaitGroup // at most one

	mu       sync.Mutex
	answered bool   // guarded by mu
	writing  bool   // guarded by mu; a writer is at work
	ended    bool   // guarded by mu; the home sends nothing more
	over     bool   // guarded by mu; no writer may begin
	owed     []byte // guarded by mu; for the client

	whole sync.Once     // closes done
	done  chan struct{} // closed when the client gets nothing more
}

var _ LineUser = (*lineTunnel)(nil)

func newLineTunnel(e *Entry, client net.Conn) *lineTunnel {
	return &lineTunnel{entry: e, client: client, answer: make(chan error, 1), room: make(chan struct{}, 1), done: make(chan struct{})}
}

// cut ends the tunnel at once. Any goroutine.
func (t *lineTunnel) abort() {
	t.client.Close()
	t.whole.Do(func() { close(t.done) })
}

// ask has the home take the client. It returns ErrUnshared when that needs a
// connection of its own.
func (t *lineTunnel) requestLine(r Request) error {
	first, err := r.Encode()
	if err != nil {
		return err
	}
	ctx, cancel := t.entry.openContext()
	defer cancel()
	key := t.entry.nextTrunkKey(r.Open.To, r.Addr)
	trunk, err := t.open(ctx, key, first)
	if err != nil {
		return err
	}
	select {
	case err = <-t.answer:
	case <-ctx.Done():
		t.reply(ErrTimeout) // unless there was one just now
		if err = <-t.answer; err == ErrTimeout {
			t.entry.RetireTrunk(key, trunk)
		}
	}
	if err != nil {
		t.line.Close()
	}
	return err
}

// reply passes on what the home has answered, the first time. After an error
// the client is not ours any more. It reports false when there was an answer.
func (t *lineTunnel) reply(err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.answered {
		return false
	}
	t.answered, t.over = true, err != nil
	t.answer <- err
	return true
}

func (t *lineTunnel) open(ctx context.Context, key TrunkKey, first []byte) (*Trunk, error) {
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
		t.entry.RetireTrunk(key, trunk) // it has just ended, or has no more numbers
	}
}

// run carries bytes until both sides have ended.
func (t *lineTunnel) run(early []byte, remote netip.Addr) {
	err := t.send(early)
	if err == nil {
		err = tcp.LendReads(t.client, t.send)
	}
	t.line.Because(byte(tcp.EndOfConn(t.client, err)))
	if err == io.EOF { // the client has ended its side: its home hears it, and may have sent more
		t.line.End()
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
	t.over = true
	t.mu.Unlock()
	t.writers.Wait()
	t.entry.tunnels.remove(t)
	t.entry.recorder.TunnelClosed()
	t.entry.release(remote)
}

// send gives the line all of b, waiting for room. What comes when the home has
// ended is dropped.
func (t *lineTunnel) send(b []byte) error {
	for len(b) > 0 {
		n := t.line.Write(b)
		t.entry.recorder.Relayed(n)
		if b = b[n:]; len(b) == 0 {
			break
		}
		select {
		case <-t.room:
		case <-t.done:
			return nil
		}
	}
	return nil
}

// Data implements trunk.User.
func (t *lineTunnel) Data(b []byte) {
	if t.reply(ParseAnswer(b)) {
		t.line.Took(len(b))
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.owed = append(t.owed, b...)
	t.startWriter()
}

// Ready implements trunk.User.
func (t *lineTunnel) Ready() {
	select {
	case t.room <- struct{}{}:
	default:
	}
}

// Ended implements trunk.User.
func (t *lineTunnel) Ended() {
	if t.reply(net.ErrClosed) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended = true
	t.startWriter()
}

// startWriter has a goroutine write what is owed. mu is held.
func (t *lineTunnel) startWriter() {
	if !t.writing && !t.over {
		t.writing = true
		t.writers.Go(t.write)
	}
}

// write gives the client what it is owed, and behind the last of it the end of
// its connection. A client that takes nothing for RelayStall is cut.
func (t *lineTunnel) write() {
	for {
		b, last := t.take()
		if last {
			t.finish()
		}
		if len(b) == 0 {
			return
		}
		t.client.SetWriteDeadline(time.Now().Add(t.entry.config.StallTimeout))
		n, err := t.client.Write(b)
		t.entry.recorder.Relayed(n)
		if err != nil {
			t.abort()
			return // writing stays true: there will be no other
		}
		t.line.Took(n)
	}
}

// take returns what is owed. Without any, the writer ends; last reports that
// nothing will follow.
func (t *lineTunnel) take() (b []byte, last bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b, t.owed = t.owed, nil
	t.writing = len(b) > 0
	return b, len(b) == 0 && t.ended
}

// finish ends the client's connection behind the last byte, and gives it
// CloseTimeout to do the same.
func (t *lineTunnel) finish() {
	t.whole.Do(func() { close(t.done) })
	half, ok := t.client.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		t.abort()
		return
	}
	t.client.SetDeadline(time.Now().Add(t.entry.config.CloseTimeout))
}
