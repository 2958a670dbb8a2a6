package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/cause"
	"hawser/proto/codec"
	"hawser/tests/testkit"
)

// TestMain fails the package if any goroutines remain after its tests.
func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// fake is a fake hawser server with one goroutine per connection. Tests customize its
// behavior with hooks.
type fake struct {
	gws.BuiltinEventHandler
	t        testing.TB
	upgrader *gws.Upgrader

	mu      sync.Mutex
	dials   int
	addrs   []string // address of each dial
	refused int      // number of dials to refuse
	conns   map[*gws.Conn]*fakeConn
	history []*clientv1.ClientMessage        // all commands, in order
	ops     map[string][]*clientv1.Operation // all operations, by state channel
	when    []time.Time                      // time of each dial

	// These hooks run on the connection's goroutine. A nil hook selects the default
	// behavior.
	onConnect     func(*clientv1.Connect) *clientv1.ServerMessage
	onSubscribe   func(channel string) *clientv1.Error
	onUnsubscribe func(channel string) *clientv1.Error
	onPublish     func(*clientv1.Publish) *clientv1.Error
	onRPC         func(*clientv1.Rpc) (*clientv1.ServerMessage, bool)
	onRefresh     func(token string) *clientv1.ServerMessage
	onHistory     func(*clientv1.GetHistory) *clientv1.ServerMessage
	onPresence    func(channel string) *clientv1.ServerMessage
	onPlace       func(body string) string // responds to POST /v1/place
	afterError    *clientv1.ServerMessage  // sent after an error response to connect
	sentence      string                   // appended to the reason in the close frame
	healthy       bool                     // pass health checks
	admission     int                      // status of the health check that precedes HTTP streaming; 0 means 200
	mute          bool                     // do not respond to commands
	gone          bool                     // do not respond to pings
	rate          limits                   // command rate limit, enforced like hawser's; zero means unlimited
	expiresMs     uint64                   // reported in each response to subscribe
	recovers      bool                     // reported in each response to subscribe
	overRate      int                      // guarded by mu; number of rate-limited commands
}

type fakeConn struct {
	ws     *gws.Conn
	codec  codec.Protocol
	subs   map[string]bool // guarded by fake.mu
	bucket time.Time       // when the token bucket will be full again; owned by the connection
	debts  int             // number of commands over the rate limit; owned by the connection
}

// within reports whether a command is within the rate limit, using the same algorithm as
// session.Session.
func (c *fakeConn) within(l limits, now time.Time) bool {
	if l.perSecond == 0 {
		return true
	}
	cost := time.Second / time.Duration(l.perSecond)
	next := laterOf(c.bucket, now).Add(cost)
	if next.Sub(now) > time.Duration(l.burst)*cost {
		return false
	}
	c.bucket = next
	return true
}

func newFake(t testing.TB) *fake {
	f := &fake{t: t, conns: make(map[*gws.Conn]*fakeConn)}
	f.upgrader = gws.NewUpgrader(f, &gws.ServerOption{SubProtocols: []string{string(Proto), string(JSON)}})
	return f
}

// dial implements Config.Dial with a pipe, so that synctest can detect when the connection
// is blocked.
func (f *fake) dial(_ context.Context, _, addr string) (net.Conn, error) {
	f.mu.Lock()
	f.dials++
	f.addrs = append(f.addrs, addr)
	f.when = append(f.when, time.Now())
	refuse := f.refused > 0
	if refuse {
		f.refused--
	}
	f.mu.Unlock()
	if refuse {
		return nil, fmt.Errorf("connection refused")
	}
	ours, theirs := net.Pipe()
	go f.serve(theirs) // exits when the pipe closes
	return ours, nil
}

// OnPing responds with a pong unless f.gone is set.
func (f *fake) OnPing(ws *gws.Conn, payload []byte) {
	f.mu.Lock()
	gone := f.gone
	f.mu.Unlock()
	if !gone {
		_ = ws.WritePong(payload)
	}
}

// serve handles one connection.
func (f *fake) serve(conn net.Conn) {
	br := bufio.NewReader(conn)
	request, err := http.ReadRequest(br)
	if err != nil {
		_ = conn.Close()
		return
	}
	if request.URL.Path == "/v1/place" {
		f.place(conn, request)
		return
	}
	if request.URL.Query().Has("admission") {
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d Health\r\nContent-Length: 0\r\n\r\n", cmp.Or(f.admission, http.StatusOK))
		_ = conn.Close()
		return
	}
	if request.URL.Path == "/ws/health" && f.healthy {
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n\r\n\x81\x02OK")
		_ = conn.Close()
		return
	}
	if ws, err := f.upgrader.UpgradeFromConn(conn, br, request); err == nil {
		ws.ReadLoop()
	}
}

// place responds to a lookup of the session's home node.
func (f *fake) place(conn net.Conn, request *http.Request) {
	defer conn.Close()
	question, _ := io.ReadAll(request.Body)
	answer := "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"
	if f.onPlace != nil {
		body := f.onPlace(string(question))
		answer = fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	}
	_, _ = io.WriteString(conn, answer)
}

func (f *fake) OnOpen(ws *gws.Conn) {
	p, _ := codec.Parse(ws.SubProtocol())
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conns[ws] = &fakeConn{ws: ws, codec: p, subs: make(map[string]bool)}
}

func (f *fake) OnClose(ws *gws.Conn, _ error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.conns, ws)
}

func (f *fake) OnMessage(ws *gws.Conn, frame *gws.Message) {
	f.mu.Lock()
	conn := f.conns[ws]
	f.mu.Unlock()
	messages, err := codec.DecodeClient(conn.codec, frame.Bytes())
	if err != nil {
		f.t.Errorf("server cannot decode %q: %v", frame.Bytes(), err)
	}
	f.mu.Lock()
	f.history = append(f.history, messages...)
	mute := f.mute
	f.mu.Unlock()
	for _, m := range messages {
		if mute {
			continue
		}
		if !conn.within(f.rate, time.Now()) {
			f.refuse(conn, m.Id)
			continue
		}
		if f.answerState(conn, m) {
			continue
		}
		if answer := f.answer(conn, m); answer != nil {
			answer.Id = m.Id
			f.write(conn, answer)
			if m.GetConnect() != nil && answer.GetError() != nil && f.afterError != nil {
				answer = f.afterError
				f.write(conn, answer)
			}
			if d := answer.GetDisconnect(); d != nil {
				_ = ws.WriteClose(uint16(d.Code), []byte(d.Reason+f.sentence))
			}
		}
	}
}

// refuse rejects a command that exceeds the rate limit. It disconnects clients that keep
// exceeding the limit.
func (f *fake) refuse(conn *fakeConn, id uint32) {
	f.mu.Lock()
	f.overRate++
	f.mu.Unlock()
	if conn.debts++; conn.debts > f.rate.burst {
		f.write(conn, disconnectMessage(cause.RateLimited, time.Second))
		_ = conn.ws.WriteClose(uint16(cause.RateLimited), nil)
		return
	}
	refusal := errorAnswer(&clientv1.Error{Code: 429, Message: "too many messages: slow down", Temporary: true})
	refusal.Id = id
	f.write(conn, refusal)
}

func (f *fake) answer(conn *fakeConn, m *clientv1.ClientMessage) *clientv1.ServerMessage {
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		if f.onConnect != nil {
			return f.onConnect(body.Connect)
		}
		return connectedAnswer(0)
	case *clientv1.ClientMessage_Subscribe:
		if f.onSubscribe != nil {
			if e := f.onSubscribe(body.Subscribe.Channel); e != nil {
				return errorAnswer(e)
			}
		}
		f.mu.Lock()
		conn.subs[body.Subscribe.Channel] = true
		f.mu.Unlock()
		subscribed := &clientv1.Subscribed{Channel: body.Subscribe.Channel, ExpiresMs: f.expiresMs, Recovered: f.recovers}
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Subscribed{Subscribed: subscribed}}
	case *clientv1.ClientMessage_History:
		return f.onHistory(body.History)
	case *clientv1.ClientMessage_Presence:
		return f.onPresence(body.Presence.Channel)
	case *clientv1.ClientMessage_Unsubscribe:
		if f.onUnsubscribe != nil {
			if e := f.onUnsubscribe(body.Unsubscribe.Channel); e != nil {
				return errorAnswer(e)
			}
		}
		f.mu.Lock()
		delete(conn.subs, body.Unsubscribe.Channel)
		f.mu.Unlock()
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Unsubscribed{Unsubscribed: &clientv1.Unsubscribed{Channel: body.Unsubscribe.Channel}}}
	case *clientv1.ClientMessage_Publish:
		if f.onPublish != nil {
			if e := f.onPublish(body.Publish); e != nil {
				return errorAnswer(e)
			}
		}
		f.push(body.Publish.Channel, body.Publish.Data)
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Published{Published: &clientv1.Published{}}}
	case *clientv1.ClientMessage_Rpc:
		if f.onRPC != nil {
			if m, ok := f.onRPC(body.Rpc); ok {
				return m
			}
			return nil
		}
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: body.Rpc.Data}}}
	case *clientv1.ClientMessage_Refresh:
		return f.onRefresh(body.Refresh.Token)
	case *clientv1.ClientMessage_Ping:
		return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Pong{Pong: &clientv1.Pong{}}}
	}
	return nil
}

func (f *fake) write(conn *fakeConn, m *clientv1.ServerMessage) {
	opcode := gws.OpcodeBinary
	if conn.codec.Text() {
		opcode = gws.OpcodeText
	}
	_ = conn.ws.WriteMessage(opcode, codec.AppendServer(nil, conn.codec, m))
}

// each calls the do function for every connection, in unspecified order.
func (f *fake) each(do func(*fakeConn)) {
	f.mu.Lock()
	var conns []*fakeConn
	for _, c := range f.conns {
		conns = append(conns, c)
	}
	f.mu.Unlock()
	for _, c := range conns {
		do(c)
	}
}

// push publishes to the subscribers of a channel.
func (f *fake) push(channel string, data []byte) {
	f.each(func(c *fakeConn) {
		f.mu.Lock()
		subscribed := c.subs[channel]
		f.mu.Unlock()
		if subscribed {
			f.write(c, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{
				Publication: &clientv1.Publication{Channel: channel, Data: data}}})
		}
	})
}

// disconnect sends a disconnect message and a close frame on every connection, like a real
// server.
func (f *fake) disconnect(code cause.Code, retryAfter time.Duration) {
	f.each(func(c *fakeConn) {
		f.write(c, disconnectMessage(code, retryAfter))
		_ = c.ws.WriteClose(uint16(code), []byte(code.String()))
	})
}

// kill closes all connections without a close frame.
func (f *fake) kill() { f.each(func(c *fakeConn) { _ = c.ws.NetConn().Close() }) }

// commands returns the commands received so far, each formatted as "kind" or "kind
// channel".
func (f *fake) commands() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var out []string
	for _, m := range f.history {
		out = append(out, commandName(m))
	}
	return out
}

func commandName(m *clientv1.ClientMessage) string {
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		return "connect"
	case *clientv1.ClientMessage_Subscribe:
		return "subscribe " + body.Subscribe.Channel
	case *clientv1.ClientMessage_Unsubscribe:
		return "unsubscribe " + body.Unsubscribe.Channel
	case *clientv1.ClientMessage_Publish:
		return "publish " + body.Publish.Channel
	case *clientv1.ClientMessage_Rpc:
		return "rpc " + body.Rpc.Method
	case *clientv1.ClientMessage_Refresh:
		return "refresh " + body.Refresh.Token
	}
	return "unknown"
}

func connectedAnswer(expiresMs uint64) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Connected{Connected: &clientv1.Connected{
		Session: "s1", ResumeToken: "r1", Node: "n1", User: "ann", ExpiresMs: expiresMs}}}
}

func errorAnswer(e *clientv1.Error) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Error{Error: e}}
}

func disconnectMessage(code cause.Code, retryAfter time.Duration) *clientv1.ServerMessage {
	row := cause.Of(code)
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Disconnect{Disconnect: &clientv1.Disconnect{
		Code: uint32(code), Reason: row.Name, Reconnect: row.Reconnect(), RetryAfterMs: uint32(retryAfter.Milliseconds())}}}
}

// start returns a client for f. The edit callback, if not nil, modifies the client's
// configuration. The client is closed when the test ends.
func start(t *testing.T, f *fake, edit func(*Config)) *Client {
	t.Helper()
	const seed = 7
	cfg := Config{URL: "ws://hawser.test/ws/demo", Dial: f.dial, Rand: rand.New(rand.NewPCG(seed, seed))}
	if edit != nil {
		edit(&cfg)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return c
}

// recorder records the arguments of callbacks.
type recorder struct {
	mu    sync.Mutex
	lines []string
}

func (r *recorder) add(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func (r *recorder) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.lines, "\n")
}

// states returns a callback that records state changes. It ignores changes to Connecting.
func (r *recorder) states() func(context.Context, StateChange) {
	return func(_ context.Context, c StateChange) {
		if c.To == Connecting {
			return
		}
		if c.Err != nil {
			r.add("%v: %s", c.To, c.Err.Cause.Name)
			return
		}
		r.add("%v", c.To)
	}
}

func (r *recorder) handler() Handler {
	return func(_ context.Context, p Publication) { r.add("%s=%s", p.Channel, bytes.Clone(p.Data)) }
}
