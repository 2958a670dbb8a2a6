package message

import (
	"bufio"
	"io"
	"iter"
	"net"
	"net/http"
	"runtime"
	"sync"
	"time"

	"github.com/lxzan/gws"

	"hawser/proto/cause"
)

// assembler reassembles and decompresses one message at a time, using a gws.Conn that is
// not backed by a socket. gws does not retain any state between messages, so a few
// assemblers can serve all connections.
//
// gws expects to run a blocking read loop on its own goroutine. The assembler runs that
// loop as a coroutine (iter.Pull). The coroutine yields to the caller after reading all
// bytes of the message.
type assembler struct {
	net      capture
	limit    int // the largest message that gws accepts
	next     func() (struct{}, bool)
	stop     func()
	yield    func(struct{}) bool
	input    []byte
	sink     func(text bool, payload []byte)
	maxBytes int   // the limit for the current message
	tooBig   bool  // the message has exceeded maxBytes
	ended    bool  // the gws read loop has exited
	err      error // the error that ended the read loop
}

// assemblerBufferBytes is the size of the gws read buffer. It can be small, because the
// message is already in memory.
const assemblerBufferBytes = 4096

func newAssembler(u *gws.Upgrader, limit int, header http.Header) (*assembler, error) {
	f := &assembler{limit: limit}
	conn := assemblerConn{&f.net, f}
	ws, err := u.UpgradeFromConn(conn, bufio.NewReaderSize(conn, assemblerBufferBytes),
		&http.Request{Method: http.MethodGet, Header: header})
	if err != nil {
		return nil, err
	}
	f.next, f.stop = iter.Pull(func(yield func(struct{}) bool) {
		f.yield = yield
		ws.ReadLoop()
		f.ended = true
	})
	f.next() // run the coroutine until its first Read
	return f, nil
}

// run assembles the raw frames of one message and passes the result to the sink callback.
// It returns a WebSocket close code if the message is invalid, and 0 otherwise.
func (f *assembler) run(message []byte, maxBytes int, sink func(text bool, payload []byte)) cause.Code {
	f.input, f.maxBytes, f.sink = message, maxBytes, sink
	f.next()
	f.input, f.sink = nil, nil
	if f.ended {
		return inflateCause(f.err)
	}
	if f.tooBig {
		return cause.TooBig
	}
	return 0
}

func (f *assembler) deliver(text bool, payload []byte) {
	if f.tooBig = len(payload) > f.maxBytes; !f.tooBig {
		f.sink(text, payload)
	}
}

// capture is a net.Conn that absorbs the 101 response written by gws when an assembler is
// created.
type capture struct {
	net.Conn
	written []byte
}

// Write implements net.Conn.
func (c *capture) Write(p []byte) (int, error) {
	c.written = append(c.written, p...)
	return len(p), nil
}

// SetDeadline implements net.Conn.
func (c *capture) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.Conn.
func (c *capture) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.Conn.
func (c *capture) SetWriteDeadline(time.Time) error { return nil }

// Close implements net.Conn.
func (c *capture) Close() error { return nil }

// assemblerConn is the net.Conn that gws reads from. The gws callbacks also use it to find
// their assembler.
type assemblerConn struct {
	*capture
	assembler *assembler
}

// Read implements net.Conn.
func (c assemblerConn) Read(p []byte) (int, error) {
	for len(c.assembler.input) == 0 {
		if !c.assembler.yield(struct{}{}) {
			return 0, io.EOF // the coroutine was stopped
		}
	}
	n := copy(p, c.assembler.input)
	c.assembler.input = c.assembler.input[n:]
	return n, nil
}

// assemblerEvents passes the messages that gws has assembled to the assembler's sink
// callback.
type assemblerEvents struct{ gws.BuiltinEventHandler }

// OnMessage implements gws.Event.
func (assemblerEvents) OnMessage(ws *gws.Conn, m *gws.Message) {
	defer m.Close()
	ws.NetConn().(assemblerConn).assembler.deliver(m.Opcode == gws.OpcodeText, m.Bytes())
}

// OnClose implements gws.Event.
func (assemblerEvents) OnClose(ws *gws.Conn, err error) {
	ws.NetConn().(assemblerConn).assembler.err = err
}

// assemblerHeader returns the handshake headers that gws requires before it starts reading.
// The headers always offer compression. If a connection did not negotiate compression, its
// frame.Guard rejects compressed frames.
func assemblerHeader() http.Header {
	return http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"},
		"Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="}, "Sec-Websocket-Extensions": {DeflateExtension}}
}

// Assemblers is a pool of assemblers that the connections of an engine share. A connection
// borrows an assembler for one message at a time. The pool is safe for concurrent use.
type Assemblers struct {
	compression bool

	mu       sync.Mutex
	limit    int           // guarded by mu; the highest size limit of any connection so far
	upgrader *gws.Upgrader // guarded by mu; enforces that limit
	free     []*assembler  // guarded by mu; idle assemblers, at most maxFreeAssemblers
}

// maxFreeAssemblers limits the number of idle assemblers in the pool. An assembler that is
// returned to a full pool is stopped.
const maxFreeAssemblers = 64

// NewAssemblers returns an empty pool. If compression is false, compressed messages are rejected.
func NewAssemblers(compression bool) *Assemblers { return &Assemblers{compression: compression} }

// Assemble reassembles and decompresses the raw frames of one message, and passes the result to the
// sink callback unless it exceeds maxBytes. It returns a close code on failure, and 0 otherwise.
func (p *Assemblers) Assemble(message []byte, maxBytes int, sink func(text bool, payload []byte)) cause.Code {
	f, err := p.get(maxBytes)
	if err != nil {
		return cause.Internal
	}
	if bad := f.run(message, maxBytes, sink); bad != 0 {
		f.stop() // a gws.Conn cannot be reused after an error
		return bad
	}
	p.put(f)
	return 0
}

// get returns an assembler whose limit is at least maxBytes.
func (p *Assemblers) get(maxBytes int) (*assembler, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for n := len(p.free); n > 0; n-- {
		f := p.free[n-1]
		if p.free = p.free[:n-1]; f.limit >= maxBytes {
			return f, nil
		}
		f.stop()
	}
	if p.limit < maxBytes {
		p.limit, p.upgrader = maxBytes, gws.NewUpgrader(assemblerEvents{}, &gws.ServerOption{
			ReadMaxPayloadSize: maxBytes,
			ParallelGolimit:    1,
			NewSession:         func() gws.SessionStorage { return nil },
			PermessageDeflate:  deflateOption(p.compression, runtime.GOMAXPROCS(0)),
		})
	}
	return newAssembler(p.upgrader, p.limit, assemblerHeader())
}

func (p *Assemblers) put(f *assembler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.free) == maxFreeAssemblers {
		f.stop()
		return
	}
	p.free = append(p.free, f)
}

// Close stops all idle assemblers. Call it after all connections have ended, when no
// assembler is in use.
func (p *Assemblers) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.free {
		f.stop()
	}
	p.free = nil
}
