package relay

import (
	"net"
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

// lineSocket is a client that another node relays here in a line of a trunk:
// no socket, descriptor or goroutine of its own. The goroutine that reads the
// trunk does everything but the Transport's methods and the deadline.
type lineSocket struct {
	// Immutable after board.
	home *Home
	line *Line
	conn message.Conn

	mu    sync.Mutex     // held while conn is called
	in    message.Reader // guarded by mu, but for Deaf
	ended bool           // guarded by mu

	code   atomic.Uint32 // of the client's close frame; 0: none yet
	ending atomic.Bool   // a close frame is queued
}

var (
	_ ports.Transport = (*lineSocket)(nil)
	_ outbox.Writer   = (*lineSocket)(nil)
	_ message.Host    = (*lineSocket)(nil)
	_ LineUser        = (*lineSocket)(nil)
)

// board takes a client for which a node has opened a line, or answers why not.
func (h *Home) acceptLine(nc net.Conn, l *Line, first []byte) {
	k := &lineSocket{home: h, line: l}
	l.Serve(k)
	var open clusterv1.RelayOpen
	if proto.Unmarshal(first, &open) != nil || open.Shared {
		open.Reset() // which is refused
	}
	client, reason := h.admitClient(nc, &open, h.deps.Engine)
	answer, err := proto.Marshal(&clusterv1.RelayAnswer{Accepted: reason == "", Reason: reason})
	if err != nil {
		h.deps.Logger.Error("the answer to a relayed client cannot be encoded", "err", err)
	}
	l.Answer(answer)
	if reason != "" {
		l.Close()
		return
	}
	k.open(client)
}

func (k *lineSocket) open(client Client) {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.survive()
	limits := k.home.config.FrameLimits
	limits.AllowCompressed = client.Deflate
	k.in.Start(limits)
	k.home.deps.Engine.Attach(k, client, func(c message.Conn) { k.conn = c })
}

// Data implements trunk.User.
func (k *lineSocket) Data(b []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	defer k.survive()
	if !k.ended && !k.in.Take(b, k, k.conn) {
		k.end()
	}
	k.line.Took(len(b))
}

// Ready implements trunk.User.
func (k *lineSocket) Ready() {
	k.Flush()
	if k.code.Load() != 0 {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.endIfDone()
	}
}

// Ended implements trunk.User: the client has ended its side, or is gone.
func (k *lineSocket) Ended() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.end()
}

// survive keeps a defect in the read path to its own connection.
func (k *lineSocket) survive() {
	if reason := recover(); reason != nil {
		k.home.deps.LogPanic(reason)
		if k.conn != nil {
			k.conn.Violate(cause.Internal)
		}
		k.end()
	}
}

// Flush implements actors.Transport. What the line does not take waits for
// Ready.
func (k *lineSocket) Flush() {
	if blocked, err := k.conn.Outbox().Drain(k); err == nil && !blocked {
		k.drained()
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

// drained ends our side behind the close frame to a client that broke the
// protocol. The entry drops what still comes from it.
func (k *lineSocket) drained() {
	if k.ending.Load() && k.in.Deaf() && k.conn.Outbox().Queued() == 0 {
		k.line.End()
	}
}

// Finish implements actors.Transport.
func (k *lineSocket) Finish() {
	k.ending.Store(true)
	k.closeSoon()
	k.Flush()
}

// closeSoon gives the closing handshake CloseTimeout.
func (k *lineSocket) closeSoon() { time.AfterFunc(k.home.config.CloseTimeout, k.Ended) }

// Closing implements message.Host.
func (k *lineSocket) Closing() bool { return k.ending.Load() }

// CountRead implements message.Host.
func (k *lineSocket) CountRead(bytes int) { k.home.deps.Recorder.Read(bytes) }

// Inflows implements message.Host.
func (k *lineSocket) Inflows() *message.Inflows { return k.home.deps.Inflows }

// Closed implements message.Host: it answers the client's close frame with its own
// code, RFC 6455 §5.5.1, unless ours is queued already.
func (k *lineSocket) Closed(code cause.Code) {
	k.code.Store(uint32(code))
	if !k.ending.Swap(true) {
		k.conn.Outbox().Seal(false, outbox.NewFrame(frame.AppendClose(nil, code, "")))
		k.closeSoon()
		k.Flush()
	}
	k.endIfDone()
}

// endIfDone ends a connection once both close frames have passed. mu is held.
func (k *lineSocket) endIfDone() {
	if k.conn.Outbox().Queued() == 0 {
		k.end()
	}
}

// lost is how the client's socket ended, which the entry knows.
func (k *lineSocket) lost() cause.End {
	if why, ok := k.line.Why(); ok {
		return cause.EndNumber(uint32(why))
	}
	return cause.EndRelay
}

// end ends the connection. mu is held.
func (k *lineSocket) end() {
	if k.ended {
		return
	}
	k.ended = true
	k.in.Drop()
	k.line.Close()
	switch code := cause.Code(k.code.Load()); {
	case k.conn == nil:
	case code == 0:
		k.conn.SocketEnded(cause.PeerLost, k.lost(), 0) // the socket is another node's
	default:
		k.conn.SocketEnded(code, cause.EndUnknown, 0)
	}
	k.home.deps.Engine.Release()
}
