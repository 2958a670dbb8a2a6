package transport

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/edge/frame"
	"hawser/edge/transport/message"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
)

// socket is one connection of the goroutine engine, and the Transport that the
// actor writes through. readLoop is its goroutine; a writer goroutine exists
// while the socket is full, or for each burst where writes can block (TLS).
// The one of them that ends last ends the connection.
type socket struct {
	// Immutable after start.
	engine *goroutineEngine
	nc     net.Conn
	fast   *tcp.Writer // non-blocking writes; nil where the system or TLS has none
	conn   message.Conn
	remote netip.Addr // what admission counted
	name   uint64     // what the kernel calls it; 0 without Config.NameSockets

	// Owned by readLoop, but for Deaf.
	in message.Reader

	// Any goroutine.
	holders atomic.Int32  // readLoop and the writer goroutine
	writing atomic.Bool   // a writer goroutine is at work
	ending  atomic.Bool   // a close frame is queued: only the client's is of interest
	code    atomic.Uint32 // of the client's close frame; 0: none yet
	looked  atomic.Uint32 // 1 + the cause.End of TCP; 0: not looked yet

	next, prev *socket // guarded by goroutineEngine.mu
}

var (
	_ ports.Transport = (*socket)(nil)
	_ message.Host    = (*socket)(nil)
)

func newSocket(e *goroutineEngine, nc net.Conn, remote netip.Addr, deflate bool) *socket {
	k := &socket{engine: e, nc: nc, remote: remote}
	k.in.Start(e.config.frameLimits(deflate))
	k.fast = tcp.NewWriter(nc, e.recorder)
	if e.config.NameSockets {
		k.name = tcp.EndNameOf(nc) // now, as any goroutine may close it
	}
	k.holders.Store(1)
	return k
}

// readLoop runs until the client's side of the connection is over. It waits
// near the bottom of its stack, so that the stack stays small: 4 KB instead of
// the 8 KB that waiting below a parser would keep.
func (k *socket) readLoop(s *pendingConn) {
	defer k.release()
	defer k.linger()
	defer k.survive()
	if !k.in.Begin(s.early, s.first, k, k.conn) || k.code.Load() != 0 {
		return
	}
	k.look(tcp.LendReads(k.nc, k.takeLent))
}

// takeLent is take for lendReads: its error ends the reading.
func (k *socket) takeLent(b []byte) error {
	if !k.take(b) {
		return errReadEnough
	}
	return nil
}

// errReadEnough ends reading before the client does.
var errReadEnough = errors.New("edge: the connection is over")

// take runs bytes, and reports whether to read on.
func (k *socket) take(b []byte) bool {
	return k.in.Take(b, k, k.conn) && k.code.Load() == 0
}

// Closing implements message.Host.
func (k *socket) Closing() bool { return k.ending.Load() }

// CountRead implements message.Host.
func (k *socket) CountRead(bytes int) { k.engine.recorder.Read(bytes) }

// Inflows implements message.Host.
func (k *socket) Inflows() *message.Inflows { return k.engine.inflows }

// Closed implements message.Host: it answers the client's close frame with its own
// code, RFC 6455 §5.5.1, unless ours is queued already. linger sends it.
func (k *socket) Closed(code cause.Code) {
	k.code.Store(uint32(code))
	if !k.ending.Swap(true) {
		k.conn.Outbox().Seal(false, outbox.NewFrame(frame.AppendClose(nil, code, "")))
	}
}

// survive keeps a defect in the read path to its own connection.
func (k *socket) survive() {
	if reason := recover(); reason != nil {
		k.engine.logPanic(reason)
		k.conn.Violate(cause.Internal)
	}
}

// linger gives a queued close frame CloseTimeout to leave. Without one nothing
// is worth waiting for.
func (k *socket) linger() {
	out := k.conn.Outbox()
	if !out.Sealed() || out.Queued() == 0 {
		k.nc.Close()
		return
	}
	k.nc.SetDeadline(time.Now().Add(k.engine.config.CloseTimeout))
	k.Flush()
}

// hold counts a goroutine in, unless the connection has ended.
func (k *socket) hold() bool {
	for {
		n := k.holders.Load()
		if n == 0 {
			return false
		}
		if k.holders.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// release counts it out; the last one ends the connection.
func (k *socket) release() {
	if k.holders.Add(-1) > 0 {
		return
	}
	k.look(nil)
	k.nc.Close()
	if code := cause.Code(k.code.Load()); code != 0 {
		k.conn.SocketEnded(code, cause.EndUnknown, k.name)
	} else {
		k.conn.SocketEnded(cause.PeerLost, cause.End(k.looked.Load()-1), k.name)
	}
	k.engine.forget(k)
}

// look notes how TCP has ended, unless the client's close frame or an earlier look
// says it. err is of the last read or write.
func (k *socket) look(err error) {
	if k.code.Load() == 0 && k.looked.Load() == 0 {
		k.looked.CompareAndSwap(0, 1+uint32(tcp.EndOfConn(k.nc, err)))
	}
}

// Flush implements actors.Transport: one write for all that is queued. What
// the socket does not take waits for a writer goroutine.
func (k *socket) Flush() {
	if k.writing.Load() {
		return // it looks at the outbox once more after it stopped
	}
	if k.fast != nil {
		blocked, err := k.conn.Outbox().Drain(k.fast)
		if err != nil {
			k.look(err)
			k.nc.Close() // readLoop sees it
			return
		}
		if !blocked {
			k.drained()
			return
		}
	}
	k.startWriter()
}

// drained is called when the outbox is empty. After the last close frame to a client
// that broke the protocol it sends FIN: the client's next frames mean nothing, so the
// end of TCP is awaited, and not a close frame. That frame is queued before ending is
// set, which may be after the caller found the outbox empty. So drained checks it
// again.
func (k *socket) drained() {
	if !k.in.Deaf() || !k.ending.Load() || k.conn.Outbox().Queued() > 0 {
		return
	}
	if half, ok := k.nc.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
}

func (k *socket) startWriter() {
	if k.writing.Swap(true) {
		return
	}
	if !k.hold() {
		return
	}
	go k.writeLoop() // joined by release
}

// writeLoop empties the outbox, waiting for the client as long as it takes:
// the outbox limit and the pong timeout end a client that never reads.
func (k *socket) writeLoop() {
	defer k.release()
	for {
		err := k.drain()
		k.writing.Store(false)
		if err != nil {
			k.look(err)
			k.nc.Close()
			return
		}
		k.drained()
		// What came after the drain and before the store is ours to write.
		if k.conn.Outbox().Queued() == 0 || k.writing.Swap(true) {
			return
		}
	}
}

func (k *socket) drain() error {
	if k.fast != nil {
		return k.fast.Drain(k.conn.Outbox())
	}
	return k.conn.Outbox().DrainUnlocked(tcp.BlockingWriter{Conn: k.nc, Recorder: k.engine.recorder})
}

// Finish implements actors.Transport.
func (k *socket) Finish() {
	k.ending.Store(true)
	k.nc.SetDeadline(time.Now().Add(k.engine.config.CloseTimeout))
	k.Flush()
}

// cut ends the connection without a word.
func (k *socket) cut() { k.nc.Close() }
