package relay

import (
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/edge/frame"
	"hawser/edge/transport/message"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// lineSocket is the home node's end of a relay over a trunk. It does not have its own
// socket or goroutine. Except for the ports.Transport methods and the close timer, all of
// its work happens on the trunk's goroutines.
type lineSocket struct {
	// Immutable after acceptLine.
	home *Home
	line *Line
	conn message.Conn

	mu    sync.Mutex     // held during calls to conn
	in    message.Reader // guarded by mu, except for its Failed method
	ended bool           // guarded by mu

	closeCode   atomic.Uint32 // the client's close code, or 0 if it has not sent a close frame
	closeQueued atomic.Bool   // set once the server's close frame is queued
}

var (
	_ ports.Transport = (*lineSocket)(nil)
	_ outbox.Writer   = (*lineSocket)(nil)
	_ message.Host    = (*lineSocket)(nil)
	_ LineHandler     = (*lineSocket)(nil)
)

// acceptLine responds to the request that opened a relay line, and starts the client's connection
// if the request is accepted.
func (h *Home) acceptLine(l *Line, first []byte) {
	k := &lineSocket{home: h, line: l}
	l.SetHandler(k)
	var open clusterv1.RelayOpen
	if proto.Unmarshal(first, &open) != nil || open.Shared {
		open.Reset() // admitClient rejects an empty request
	}
	client, reason := h.admitClient(l.trunk.node, &open, h.deps.Engine)
	answer, err := proto.Marshal(&clusterv1.RelayAnswer{Accepted: reason == "", Reason: reason})
	if err != nil {
		h.deps.Logger.Error("cannot encode the relay response", "err", err)
	}
	l.Respond(answer)
	if reason != "" {
		l.Close()
		return
	}
	k.open(client)
}

func (k *lineSocket) open(client Client) {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.recoverPanic()
	k.in.Init(k.home.config.FrameLimits(client.Deflate))
	k.home.deps.Engine.Attach(k, client, k.bind)
}

// bind connects the socket to its connection, which must come from Guests.Add.
func (k *lineSocket) bind(c message.Conn) {
	if k.conn = c; k.line.IsResumable() {
		k.home.deps.Guests.markCarriable(c, k)
	}
}

// HandleData implements LineHandler.
func (k *lineSocket) HandleData(b []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.recoverPanic()
	if !k.ended && !k.in.Feed(b, k, k.conn) {
		k.end()
	}
	k.line.Consume(len(b))
}

// HandleWritable implements LineHandler.
func (k *lineSocket) HandleWritable() {
	k.Flush()
	if k.closeCode.Load() != 0 {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.endIfDone()
	}
}

// HandleEnd implements LineHandler. The client has either closed its side of the connection
// or disconnected.
func (k *lineSocket) HandleEnd() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.end()
}

// recoverPanic recovers from a panic in the read path and closes only the affected
// connection. It must be deferred.
func (k *lineSocket) recoverPanic() {
	if reason := recover(); reason != nil {
		k.home.deps.LogPanic(reason)
		if k.conn != nil {
			k.conn.Fail(cause.Internal)
		}
		k.end()
	}
}

// Flush implements ports.Transport. Data that does not fit in the relay line's window is sent by
// the next HandleWritable call.
func (k *lineSocket) Flush() {
	if blocked, err := k.conn.Outbox().Drain(k); err == nil && !blocked {
		k.halfCloseIfFailed()
	}
}

// WriteBatch implements outbox.Writer.
func (k *lineSocket) WriteBatch(bufs [][]byte) (n int, err error) {
	offered := 0
	for _, b := range bufs {
		offered += len(b)
	}
	n = k.line.Write(bufs...)
	k.home.deps.Recorder.Wrote(len(bufs), n, n < offered)
	return n, nil
}

// halfCloseIfFailed closes the sending half of the relay line after a protocol violation, once
// our close frame has been sent. The entry node then discards any further data from the
// client.
func (k *lineSocket) halfCloseIfFailed() {
	if k.closeQueued.Load() && k.in.Failed() && k.conn.Outbox().Queued() == 0 {
		k.line.CloseWrite()
	}
}

// Finish implements ports.Transport.
func (k *lineSocket) Finish() {
	k.closeQueued.Store(true)
	k.startCloseTimer()
	k.Flush()
}

// startCloseTimer ends the connection after CloseTimeout if the closing handshake has not
// finished by then.
func (k *lineSocket) startCloseTimer() { time.AfterFunc(k.home.config.CloseTimeout, k.HandleEnd) }

// Closing implements message.Host.
func (k *lineSocket) Closing() bool { return k.closeQueued.Load() }

// CountRead implements message.Host.
func (k *lineSocket) CountRead(bytes int) { k.home.deps.Recorder.Read(bytes) }

// Assemblers implements message.Host.
func (k *lineSocket) Assemblers() *message.Assemblers { return k.home.deps.Assemblers }

// Closed implements message.Host. Unless a close frame is already queued, it responds with
// a close frame that echoes the client's code (RFC 6455 §5.5.1).
func (k *lineSocket) Closed(code cause.Code) {
	k.closeCode.Store(uint32(code))
	if !k.closeQueued.Swap(true) {
		k.conn.Outbox().Seal(false, outbox.NewFrame(frame.AppendClose(nil, code, "")))
		k.startCloseTimer()
		k.Flush()
	}
	k.endIfDone()
}

// endIfDone ends the connection if our close frame has been sent. The client's close frame
// must already have arrived, and the caller must hold k.mu.
func (k *lineSocket) endIfDone() {
	if k.conn.Outbox().Queued() == 0 {
		k.end()
	}
}

// endCause returns how the client's socket ended, as reported by the entry node.
func (k *lineSocket) endCause() cause.End {
	if why, ok := k.line.EndReason(); ok {
		return cause.EndNumber(uint32(why))
	}
	return cause.EndRelay
}

// end closes the relay line, notifies the connection actor and frees the admission slot. The
// caller must hold k.mu.
func (k *lineSocket) end() {
	if k.ended {
		return
	}
	k.ended = true
	k.in.Release()
	k.line.Close()
	switch code := cause.Code(k.closeCode.Load()); {
	case k.conn == nil:
	case code == 0:
		k.conn.SocketEnded(cause.PeerLost, k.endCause(), 0) // only the entry node has a socket cookie, so pass 0
	default:
		k.conn.SocketEnded(code, cause.EndUnknown, 0)
	}
	k.home.deps.Engine.Release()
}
