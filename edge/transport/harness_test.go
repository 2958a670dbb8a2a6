package transport

import (
	"bufio"
	"bytes"
	"compress/flate"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	mrand "math/rand/v2"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/actors"
	"hawser/actors/outbox"
	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/frame"
	"hawser/edge/transport/admission"
	"hawser/edge/transport/message"
	"hawser/edge/transport/sse"
	"hawser/edge/transport/tcp"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/status"
	"hawser/tests/wsconform"
)

// patience is how long a test waits for a condition before failing. It only serves to end
// tests that hang.
const patience = 20 * time.Second

// counts records the metrics of the transport and the actors, so that tests can inspect
// them.
type counts struct {
	mu       sync.Mutex
	opened   int
	closed   map[cause.Code]int
	ended    map[cause.End]int
	refused  map[string]int
	writes   int
	frames   int
	blocked  int
	dropped  map[ports.DropReason]int
	commands int
	placed   map[Decision]int
	relayed  map[RelaySide]int // number of open relays
	passes   int               // number of writes of relayed data
	secured  map[bool]int      // TLS handshakes, by whether they resumed a session
	proofs   map[sse.Proof]int
	early    int // WebSocket handshakes that arrived as TLS early data
}

func newCounts() *counts {
	return &counts{
		closed:  map[cause.Code]int{},
		ended:   map[cause.End]int{},
		refused: map[string]int{},
		dropped: map[ports.DropReason]int{},
		placed:  map[Decision]int{},
		relayed: map[RelaySide]int{},
		secured: map[bool]int{},
		proofs:  map[sse.Proof]int{},
	}
}

func (c *counts) with(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *counts) Opened()                                     { c.with(func() { c.opened++ }) }
func (c *counts) Command(string)                              { c.with(func() { c.commands++ }) }
func (c *counts) CommandError(uint32)                         {}
func (c *counts) Delivered(int, int)                          {}
func (c *counts) Dropped(r ports.DropReason, n int)           { c.with(func() { c.dropped[r] += n }) }
func (c *counts) Recovered(ports.Recovery)                    {}
func (c *counts) HotEvicted(int)                              {}
func (c *counts) Entered(_, _ session.State, _ time.Duration) {}
func (c *counts) Refused(r *admission.Refusal)                { c.with(func() { c.refused[r.Reason]++ }) }
func (c *counts) Secured(resumed bool)                        { c.with(func() { c.secured[resumed]++ }) }
func (c *counts) Handshake(_ time.Duration, early bool) {
	requests.follow()
	if early {
		c.with(func() { c.early++ })
	}
}
func (c *counts) StreamCommand(p sse.Proof)  { c.with(func() { c.proofs[p]++ }) }
func (c *counts) Read(int)                   {}
func (c *counts) Placed(how Decision)        { c.with(func() { c.placed[how]++ }) }
func (c *counts) RelayOpened(side RelaySide) { c.with(func() { c.relayed[side]++ }) }
func (c *counts) RelayClosed(side RelaySide) { c.with(func() { c.relayed[side]-- }) }
func (c *counts) Relayed(int)                { c.with(func() { c.passes++ }) }
func (c *counts) Closed(code cause.Code, end cause.End, _ time.Duration, _ string) {
	c.with(func() { c.closed[code]++; c.ended[end]++ })
}
func (c *counts) Wrote(frames, _ int, blocked bool) {
	c.with(func() {
		c.writes++
		c.frames += frames
		if blocked {
			c.blocked++
		}
	})
}

func (c *counts) placedAs(how Decision) (n int)    { c.with(func() { n = c.placed[how] }); return n }
func (c *counts) relays(side RelaySide) (n int)    { c.with(func() { n = c.relayed[side] }); return n }
func (c *counts) closedAs(code cause.Code) (n int) { c.with(func() { n = c.closed[code] }); return n }

// settled reports whether every opened connection has been counted as closed. A connection
// frees its admission slot shortly before it is counted as closed.
func (c *counts) settled() (all bool) {
	c.with(func() {
		closed := 0
		for _, n := range c.closed {
			closed += n
		}
		all = closed == c.opened
	})
	return all
}
func (c *counts) refusedAs(r *admission.Refusal) (n int) {
	c.with(func() { n = c.refused[r.Reason] })
	return n
}
func (c *counts) shaken(resumed bool) (n int) { c.with(func() { n = c.secured[resumed] }); return n }

// memoryBroker delivers publications to an actors.System in the same process.
type memoryBroker struct{ system *actors.System }

func (b *memoryBroker) Subscribe(_, _ string, ready func(*clientv1.Position, error)) {
	ready(nil, nil)
}
func (b *memoryBroker) Unsubscribe(_, _ string) {}
func (b *memoryBroker) Fetch(_, _ string, _ *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	done(nil, false, nil)
}
func (b *memoryBroker) History(_ string, _ *clientv1.GetHistory, done func(*clientv1.History, error)) {
	done(nil, errors.New("no history"))
}
func (b *memoryBroker) PublishChannel(tenant string, p *clientv1.Publication, done func(*clientv1.Position, error)) {
	b.system.DeliverPublication(tenant, p)
	done(nil, nil)
}
func (b *memoryBroker) PublishApp(_ string, _ *clientv1.Publication, _ string, done func(error)) {
	done(nil)
}
func (b *memoryBroker) Request(_, _, _, _, _, _ string, data []byte, done func([]byte, error)) {
	done(data, nil)
}

type anyone struct{}

func (anyone) Verify(_, token string, done func(ports.Identity, error)) {
	if token == "expired" {
		done(ports.Identity{}, status.Permanent(status.Unauthorized, "the token has expired"))
		return
	}
	if token == "bad" {
		done(ports.Identity{}, errors.New("bad token"))
		return
	}
	if token == longToken {
		token = "long"
	}
	done(ports.Identity{User: token}, nil)
}

type noResume struct{}

func (noResume) Issue(ports.ResumeState) string { return "" }
func (noResume) Open(string) (ports.ResumeState, error) {
	return ports.ResumeState{}, errors.New("no")
}

type wall struct{}

func (wall) Now() time.Time { return time.Now() }

// rig is a test fixture that runs a Server and its actors on a real listener.
type rig struct {
	t        *testing.T
	server   *Server
	system   *actors.System // nil if rigOptions.echo is set
	counts   *counts
	addr     string
	notReady atomic.Bool
	secure   string      // HTTP/3 address that bypasses the bridge; empty without HTTP/3
	tls      *tls.Config // the clients' settings if they use TLS; otherwise nil
	links    int         // HTTP/2 connections, which are counted while they carry no WebSocket
}

// sockets returns the number of open client sockets, excluding the bridge's connections.
func (r *rig) sockets() int { return max(r.server.Sockets()-r.links, 0) }

// rigOptions overrides the default settings of a rig.
type rigOptions struct {
	// reload changes the settings of the running server before any connection is opened.
	reload func(*Config)

	edge   func(*Config)
	actors func(*actors.Config)
	echo   bool // echo data frames instead of passing them to actors
	deps   func(*Deps)
	relay  net.Listener // listener for ServeRelay; nil disables it
	second bool         // skip the leak check, because another rig runs it later
}

// ready is used as the server's Deps.Ready.
func (r *rig) ready() error {
	if r.notReady.Load() {
		return io.ErrClosedPipe
	}
	return nil
}

func newRig(t *testing.T, engine string, o rigOptions) *rig {
	t.Helper()
	before := runtime.NumGoroutine()
	descriptors := openDescriptors()
	r := &rig{t: t, counts: newCounts()}
	cfg := DefaultConfig()
	cfg.Engine = engine
	if engine == overHTTP2 || engine == overHTTP3 {
		offerHTTP2(t, &cfg)
		cfg.HTTP3 = engine == overHTTP3
	}
	if engine == overTLS {
		r.tls = offerTLS(t, &cfg)
	}
	if o.edge != nil {
		o.edge(&cfg)
	}
	deps := Deps{Recorder: r.counts, Ready: r.ready, Logger: slog.New(slog.NewTextHandler(io.Discard, nil))}
	if o.echo {
		deps.Sessions = echoSessions{}
	} else {
		r.system = r.newSystem(o)
		deps.Sessions = Actors(r.system)
	}
	if o.deps != nil {
		o.deps(&deps)
	}
	server, err := NewServer(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	r.server = server
	ln, err := tcp.ListenConfig(time.Minute).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r.addr = ln.Addr().String()
	var loops sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	loops.Go(func() {
		if err := server.Serve(ln); err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	if engine == overHTTP3 {
		loops.Go(servePackets(t, server, r.addr))
	}
	if o.relay != nil {
		loops.Go(func() {
			if err := server.ServeRelay(o.relay); err != nil {
				t.Errorf("ServeRelay: %v", err)
			}
		})
	}
	if r.system != nil {
		loops.Go(func() { r.tick(ctx) })
	}
	t.Cleanup(func() {
		limit, stop := context.WithTimeout(context.Background(), patience)
		defer stop()
		if err := server.Close(limit); err != nil {
			t.Error(err)
		}
		if r.system != nil {
			r.until("each connection is gone, and counted as closed", func() bool {
				return r.system.Conns() == 0 && r.counts.settled()
			})
			r.until("each relay is counted as closed", func() bool {
				return r.counts.relays(RelayEntry) == 0 && r.counts.relays(RelayHome) == 0
			})
			if err := r.system.Close(limit); err != nil {
				t.Error(err)
			}
		}
		cancel()
		loops.Wait()
		if o.second {
			return
		}
		r.until("goroutines are back", func() bool { return runtime.NumGoroutine() <= before })
		r.until("descriptors are back", func() bool { return openDescriptors() <= descriptors })
	})
	if o.reload != nil {
		r.reload(t, o.reload)
	}
	if engine == overHTTP2 {
		r.addr, r.links = startBridge(t, r.addr), 1
	}
	if engine == overHTTP3 {
		r.secure, r.links = r.addr, 1
		r.addr = (&bridge{t: t, host: r.addr, http3: true}).start()
	}
	return r
}

func (r *rig) newSystem(o rigOptions) *actors.System {
	cfg := actors.DefaultConfig()
	cfg.Node = "test"
	cfg.RateMessages = 0
	cfg.Rules = []actors.Rule{{
		Pattern:   ">",
		Subscribe: channelrule.Allow,
		Publish:   channelrule.Allow,
		PublishTo: channelrule.ToChannel,
	}}
	if o.actors != nil {
		o.actors(&cfg)
	}
	broker := new(memoryBroker)
	system, err := actors.NewSystem(cfg, actors.Deps{
		Broker:        broker,
		Authenticator: anyone{},
		Resumer:       noResume{},
		Encoder:       message.Encoder{},
		Recorder:      r.counts,
		Clock:         wall{},
		Random:        rand.Reader,
		Jitter:        mrand.New(mrand.NewPCG(1, 2)),
		Logger:        slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		r.t.Fatal(err)
	}
	broker.system = system
	return system
}

func (r *rig) tick(ctx context.Context) {
	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			r.system.Tick()
		}
	}
}

// until waits for a condition to become true.
func (r *rig) until(what string, holds func() bool) {
	r.t.Helper()
	ticker := time.NewTicker(2 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(patience); !holds(); <-ticker.C {
		if time.Now().After(deadline) {
			buf := make([]byte, 1<<20)
			r.t.Fatalf("%s: still not after %v\n%s", what, patience, buf[:runtime.Stack(buf, true)])
		}
	}
}

func openDescriptors() int {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0
	}
	return len(entries)
}

// echoSessions echoes every data message. The conformance suite requires this.
type echoSessions struct{}

func (echoSessions) Attach(p actors.AttachParams, bind func(message.Conn)) {
	bind(&echoConn{transport: p.Transport, deflate: p.Wire.Deflate})
}

type echoConn struct {
	out       outbox.Outbox
	transport ports.Transport
	deflate   bool
}

func (p *echoConn) put(b []byte) {
	if first, err := p.out.Put(outbox.NewFrame(b), 64<<20); err == nil && first {
		p.transport.Flush()
	}
}

func (p *echoConn) Message(text bool, payload []byte) {
	op := frame.Binary
	if text {
		op = frame.Text
	}
	if p.deflate {
		if b := message.CompressedFrame(op, payload); b != nil {
			p.put(b)
			return
		}
	}
	p.put(frame.Append(nil, op, payload))
}
func (p *echoConn) Receive([]*clientv1.ClientMessage, int) {} // called only if there is a Placer
func (p *echoConn) Ping(payload []byte)                    { p.put(frame.Append(nil, frame.Pong, payload)) }
func (p *echoConn) Pong([]byte)                            {}
func (p *echoConn) Fail(code cause.Code) {
	p.out.Seal(false, outbox.NewFrame(frame.AppendClose(nil, code, "")))
	p.transport.Finish()
}
func (p *echoConn) SocketEnded(cause.Code, cause.End, uint64) { p.out.Abandon() }
func (p *echoConn) Outbox() *outbox.Outbox                    { return &p.out }

// raw opens a connection and completes the WebSocket handshake.
func (r *rig) raw(target string, protocol codec.Protocol) (net.Conn, error) {
	conn, err := r.open()
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(patience))
	return wsconform.Handshake(conn, target, "Sec-WebSocket-Protocol: "+protocol.Subprotocol())
}

// offer is like raw, but offers the given extensions in the handshake.
func (r *rig) offer(target string, protocol codec.Protocol, extensions string) (net.Conn, string, error) {
	conn, err := r.open()
	if err != nil {
		return nil, "", err
	}
	conn.SetDeadline(time.Now().Add(patience))
	return wsconform.HandshakeOffer(conn, target, extensions, "Sec-WebSocket-Protocol: "+protocol.Subprotocol())
}

// testClient is a client that reads and writes individual frames. It uses the JSON protocol
// by default.
type testClient struct {
	t        *testing.T
	socket   *net.TCPConn // the socket underlying conn; set by dial
	conn     net.Conn
	br       *bufio.Reader
	todo     []*clientv1.ServerMessage
	protocol codec.Protocol
	deflate  bool // compression was negotiated
	inflated int  // number of compressed frames received
}

func (r *rig) dial(t *testing.T) *testClient { return r.dialWith(t) }

// dialWith is like dial, but adds header lines to the request.
func (r *rig) dialWith(t *testing.T, headers ...string) *testClient {
	t.Helper()
	socket, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	socket.SetDeadline(time.Now().Add(patience))
	conn, err := wsconform.Handshake(r.wrap(socket), "/ws/demo",
		append(headers, "Sec-WebSocket-Protocol: "+codec.JSON.Subprotocol())...)
	if err != nil {
		t.Fatal(err)
	}
	return &testClient{t: t, socket: socket.(*net.TCPConn), conn: conn, br: bufio.NewReaderSize(conn, 64<<10)}
}

// compressed returns a connected client that uses protocol p with compression. The plain
// method does the same without compression.
func (r *rig) compressed(t *testing.T, p codec.Protocol) *testClient {
	return r.connect(t, p, "permessage-deflate")
}
func (r *rig) plain(t *testing.T, p codec.Protocol) *testClient { return r.connect(t, p, "") }

func (r *rig) connect(t *testing.T, p codec.Protocol, extensions string) *testClient {
	t.Helper()
	conn, agreed, err := r.offer("/ws/demo", p, extensions)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := &testClient{t: t, conn: conn, br: bufio.NewReaderSize(conn, 64<<10), protocol: p, deflate: agreed != ""}
	c.command(&clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{}}})
	if m := c.next(); m.GetConnected() == nil {
		t.Fatalf("got %v, want connected", m)
	}
	return c
}

// connected opens a connection and sends the connect command.
func (r *rig) connected(t *testing.T) *testClient {
	t.Helper()
	c := r.dial(t)
	c.send(`{"id":1,"connect":{}}`)
	if m := c.next(); m.GetConnected() == nil {
		t.Fatalf("got %v, want connected", m)
	}
	return c
}

func (c *testClient) send(text string) {
	c.t.Helper()
	c.write(frame.AppendMasked(nil, frame.Text, []byte(text), [4]byte{1, 2, 3, 4}))
}

// command sends m using the client's protocol.
func (c *testClient) command(m *clientv1.ClientMessage) {
	c.t.Helper()
	c.write(frame.AppendMasked(nil, c.opcode(), codec.AppendClient(nil, c.protocol, m), [4]byte{1, 2, 3, 4}))
}

func (c *testClient) write(b []byte) {
	c.t.Helper()
	if _, err := c.conn.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

func (c *testClient) opcode() frame.Opcode {
	if c.protocol.Text() {
		return frame.Text
	}
	return frame.Binary
}

// frame reads one frame. It responds to pings and skips them.
func (c *testClient) frame() (frame.Opcode, []byte, error) {
	for {
		head := make([]byte, 2, 10)
		if _, err := io.ReadFull(c.br, head); err != nil {
			return 0, nil, err
		}
		n := int(head[1])
		switch n {
		case 126:
			ext := make([]byte, 2)
			io.ReadFull(c.br, ext)
			n = int(ext[0])<<8 | int(ext[1])
		case 127:
			ext := make([]byte, 8)
			io.ReadFull(c.br, ext)
			n = int(ext[4])<<24 | int(ext[5])<<16 | int(ext[6])<<8 | int(ext[7])
		}
		payload := make([]byte, n)
		if _, err := io.ReadFull(c.br, payload); err != nil {
			return 0, nil, err
		}
		if head[0]&0x40 != 0 {
			if !c.deflate {
				return 0, nil, errors.New("RSV1 without permessage-deflate")
			}
			var err error
			payload, err = io.ReadAll(flate.NewReader(io.MultiReader(bytes.NewReader(payload),
				strings.NewReader("\x00\x00\xff\xff\x01\x00\x00\xff\xff"))))
			if err != nil {
				return 0, nil, err
			}
			c.inflated++
		}
		op := frame.Opcode(head[0] & 15)
		if op != frame.Ping {
			return op, payload, nil
		}
		c.conn.Write(frame.AppendMasked(nil, frame.Pong, payload, [4]byte{}))
	}
}

// next reads one message.
func (c *testClient) next() *clientv1.ServerMessage {
	c.t.Helper()
	for len(c.todo) == 0 {
		op, payload, err := c.frame()
		if err != nil || op != c.opcode() {
			c.t.Fatalf("got opcode %d, payload %q, error %v; want a message", op, payload, err)
		}
		if c.todo, err = codec.DecodeServer(c.protocol, payload); err != nil {
			c.t.Fatal(err)
		}
	}
	m := c.todo[0]
	c.todo = c.todo[1:]
	return m
}

// closeCode reads until the close frame arrives, responds to it, and returns its code.
func (c *testClient) closeCode() cause.Code {
	c.t.Helper()
	for {
		op, payload, err := c.frame()
		if err != nil {
			c.t.Fatalf("no close frame: %v", err)
		}
		if op == frame.Close {
			c.conn.Write(frame.AppendMasked(nil, frame.Close, payload, [4]byte{}))
			return cause.Code(payload[0])<<8 | cause.Code(payload[1])
		}
	}
}

// get sends a raw request and returns the response with its status and headers.
func (r *rig) get(request string) *http.Response {
	r.t.Helper()
	conn, err := r.open()
	if err != nil {
		r.t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprint(conn, strings.ReplaceAll(request, "\n", "\r\n"))
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		r.t.Fatalf("%q: %v", request, err)
	}
	body, _ := io.ReadAll(resp.Body)
	resp.Body.Close()
	resp.Body = io.NopCloser(strings.NewReader(string(body)))
	return resp
}
