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

// socket is one connection of the goroutine engine, and implements the ports.Transport that
// its actor writes to.
//
// readLoop runs for the life of the connection. writeLoop runs only while the socket's send
// buffer is full. If writes can block, as they can with TLS, it runs for each burst of writes.
// Whichever of these goroutines exits last closes the connection.
type socket struct {
	// Immutable after adopt.
	engine    *goroutineEngine
	nc        net.Conn
	rawWriter *tcp.Writer // non-blocking writer; nil unless this is plain TCP on Linux
	conn      message.Conn
	remote    netip.Addr // the address to which the per-IP connection limit applies
	cookie    uint64     // kernel socket cookie; 0 unless Config.SocketCookies is set

	// Only readLoop may use this reader, except that other goroutines may call its Failed
	// method.
	in message.Reader

	// Accessed from any goroutine.
	refs        atomic.Int32  // number of running readLoop and writeLoop goroutines
	writing     atomic.Bool   // writeLoop is running
	closeQueued atomic.Bool   // the server's close frame has been queued
	closeCode   atomic.Uint32 // the client's close code, or 0 if it has not sent a close frame
	endCause    atomic.Uint32 // 1 plus the cause.End that describes how the TCP connection ended; 0 until recorded

	kind connKind // immutable after adopt; declared here to fit in the padding

	next, prev *socket // guarded by goroutineEngine.mu
}

var (
	_ ports.Transport = (*socket)(nil)
	_ message.Host    = (*socket)(nil)
)

func newSocket(e *goroutineEngine, nc net.Conn, remote netip.Addr, deflate bool) *socket {
	k := &socket{engine: e, nc: nc, remote: remote}
	k.in.Init(e.config.frameLimits(deflate))
	k.rawWriter = tcp.NewWriter(nc, e.recorder)
	if e.config.SocketCookies {
		k.cookie = tcp.ConnCookie(nc) // read the cookie now, because any goroutine may close nc later
	}
	k.refs.Store(1)
	return k
}

// readLoop reads from the client until the connection ends. Its call stack is shallow while
// it waits for data, so the stack can shrink to 4 KB. Blocking inside a parser would keep
// the stack at 8 KB.
func (k *socket) readLoop(s *pendingConn) {
	defer k.release()
	defer k.linger()
	defer k.recoverPanic()
	if !k.in.FeedEarly(s.early, s.first, k, k.conn) || k.closeCode.Load() != 0 {
		return
	}
	err := errReadPaused
	for err == errReadPaused {
		k.awaitResume()
		err = tcp.ReadLoop(k.nc, k.handleChunk)
	}
	k.recordEnd(err)
}

// handleChunk adapts handleInput to the callback of tcp.ReadLoop.
func (k *socket) handleChunk(b []byte) error {
	if !k.handleInput(b) {
		return errStopReading
	}
	if k.isReadPaused() {
		return errReadPaused
	}
	return nil
}

// errStopReading stops tcp.ReadLoop before the client has closed its side.
var errStopReading = errors.New("transport: stopped reading from the connection")

// handleInput processes received bytes and reports whether to continue reading.
func (k *socket) handleInput(b []byte) bool {
	return k.in.Feed(b, k, k.conn) && k.closeCode.Load() == 0
}

// Closing implements message.Host.
func (k *socket) Closing() bool { return k.closeQueued.Load() }

// CountRead implements message.Host.
func (k *socket) CountRead(bytes int) { k.engine.recorder.Read(bytes) }

// Assemblers implements message.Host.
func (k *socket) Assemblers() *message.Assemblers { return k.engine.assemblers }

// Closed implements message.Host. Unless a close frame is already queued, it queues a close
// frame that echoes the client's code (RFC 6455 §5.5.1). The linger method sends that
// frame.
func (k *socket) Closed(code cause.Code) {
	k.closeCode.Store(uint32(code))
	if !k.closeQueued.Swap(true) {
		k.conn.Outbox().Seal(false, outbox.NewFrame(frame.AppendClose(nil, code, "")))
	}
}

// recoverPanic recovers from a panic in the read path and closes only the affected
// connection. It must be deferred.
func (k *socket) recoverPanic() {
	if reason := recover(); reason != nil {
		k.engine.logPanic(reason)
		k.conn.Fail(cause.Internal)
	}
}

// linger waits up to CloseTimeout for a queued close frame to be sent. If no close frame is
// queued, it closes the socket immediately.
func (k *socket) linger() {
	out := k.conn.Outbox()
	if !out.Sealed() || out.Queued() == 0 {
		k.nc.Close()
		return
	}
	k.nc.SetDeadline(time.Now().Add(k.engine.config.CloseTimeout))
	k.Flush()
}

// acquire takes a reference to the socket for a new goroutine. It returns false if the
// connection has already ended.
func (k *socket) acquire() bool {
	for {
		n := k.refs.Load()
		if n == 0 {
			return false
		}
		if k.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// release drops a reference to the socket. Dropping the last reference closes the socket
// and notifies the actor.
func (k *socket) release() {
	if k.refs.Add(-1) > 0 {
		return
	}
	k.recordEnd(nil)
	k.nc.Close()
	if code := cause.Code(k.closeCode.Load()); code != 0 {
		k.conn.SocketEnded(code, cause.EndUnknown, k.cookie)
	} else {
		k.conn.SocketEnded(cause.PeerLost, cause.End(k.endCause.Load()-1), k.cookie)
	}
	k.engine.removeSocket(k)
}

// recordEnd stores how the TCP connection ended. It does nothing if the cause is already
// recorded or the client sent a close frame. The err argument is the result of the last
// read or write.
func (k *socket) recordEnd(err error) {
	if k.closeCode.Load() == 0 && k.endCause.Load() == 0 {
		k.endCause.CompareAndSwap(0, 1+uint32(tcp.ClassifyConnEnd(k.nc, err)))
	}
}

// Flush implements ports.Transport. It tries to send all queued frames in one non-blocking
// write, and starts writeLoop for any data that remains.
func (k *socket) Flush() {
	if k.writing.Load() {
		return // writeLoop checks the outbox again before it exits
	}
	if k.rawWriter != nil {
		blocked, err := k.conn.Outbox().Drain(k.rawWriter)
		if err != nil {
			k.recordEnd(err)
			k.abort() // makes readLoop return
			return
		}
		if !blocked {
			k.halfCloseIfFailed()
			return
		}
	}
	k.startWriter()
}

// halfCloseIfFailed sends a FIN after a protocol violation, once our close frame has been
// written. The client's frames can no longer be parsed, so the server waits for the TCP
// connection to close instead of waiting for a close frame.
//
// It checks the outbox again, because the close frame may have been queued after the caller
// found the outbox empty.
func (k *socket) halfCloseIfFailed() {
	if !k.in.Failed() || !k.closeQueued.Load() || k.conn.Outbox().Queued() > 0 {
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
	if !k.acquire() {
		return
	}
	go k.writeLoop() // writeLoop drops its reference to the socket when it exits
}

// writeLoop writes until the outbox is empty. It does not need a timeout, because a client
// that never reads is disconnected by the outbox limit or the pong timeout.
func (k *socket) writeLoop() {
	defer k.release()
	for {
		err := k.drain()
		k.writing.Store(false)
		if err != nil {
			k.recordEnd(err)
			k.abort()
			return
		}
		k.halfCloseIfFailed()
		// Flush does not send frames that are queued while k.writing is set, so check the
		// outbox again.
		if out := k.conn.Outbox(); out.Queued() == 0 || out.Held() || k.writing.Swap(true) {
			return
		}
	}
}

func (k *socket) drain() error {
	if k.rawWriter != nil {
		return k.rawWriter.Drain(k.conn.Outbox())
	}
	return k.conn.Outbox().DrainUnlocked(tcp.BlockingWriter{Conn: k.nc, Recorder: k.engine.recorder})
}

// Finish implements ports.Transport.
func (k *socket) Finish() {
	k.closeQueued.Store(true)
	k.nc.SetDeadline(time.Now().Add(k.engine.config.CloseTimeout))
	k.Flush()
}

// abort closes the connection without sending a close frame.
func (k *socket) abort() {
	k.nc.Close()
	k.closeQueued.Store(true) // ends a pause of the reader
	k.ResumeReading()
}
