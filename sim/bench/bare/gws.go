package bare

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/pprof"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lxzan/gws"

	clientv1 "hawser/proto/client/v1"
	"hawser/sim/bench/server"

	"hawser/proto/codec"
)

// Key is the only Sec-WebSocket-Key that ServeEpoll accepts, and Accept is the matching
// response value. Both are taken from the example in RFC 6455 §1.3. A fixed key is
// sufficient because there is no caching proxy between the benchmark and the server.
const (
	Key    = "dGhlIHNhbXBsZSBub25jZQ=="
	Accept = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
)

const (
	maxRequest = 16 << 10 // size limit of the upgrade request, in bytes
	maxFrame   = 8 << 20  // size limit of a frame, in bytes
)

// gwsServer implements the connect, subscribe and publish commands as the gws documentation
// recommends. Each connection has a goroutine and a read buffer, and a Broadcaster handles
// fan-out. Unlike hawser, the server does not use NATS, actors, tokens or limits.
//
// The server listens only on loopback, because it crashes on a frame whose 64-bit length
// has the top bit set.
type gwsServer struct {
	gws.BuiltinEventHandler
	upgrader *gws.Upgrader

	mu       sync.Mutex
	channels map[string][]*gws.Conn // guarded by mu
}

// addresses holds the server's listen addresses, which are printed as JSON at startup.
type addresses struct {
	Edge  string `json:"edge"`
	Admin string `json:"admin"`
}

// ServeGWS prints the server's addresses to out and serves until ctx is done.
func ServeGWS(ctx context.Context, out io.Writer) error {
	s := &gwsServer{channels: make(map[string][]*gws.Conn)}
	s.upgrader = gws.NewUpgrader(s, &gws.ServerOption{
		SubProtocols: []string{codec.Proto.Subprotocol(), codec.JSON.Subprotocol()}})
	edge, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	admin, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return errors.Join(fmt.Errorf("bench: %w", err), edge.Close())
	}
	servers := []*http.Server{
		{Handler: http.HandlerFunc(s.upgrade), ReadHeaderTimeout: 5 * time.Second},
		{Handler: adminHandler(), ReadHeaderTimeout: 5 * time.Second},
	}
	if err := json.NewEncoder(out).Encode(addresses{edge.Addr().String(), admin.Addr().String()}); err != nil {
		return err
	}
	failed := make(chan error, len(servers))
	var serving sync.WaitGroup
	for i, l := range []net.Listener{edge, admin} {
		serving.Go(func() { failed <- servers[i].Serve(l) })
	}
	select {
	case err = <-failed:
	case <-ctx.Done():
	}
	for _, s := range servers {
		_ = s.Close()
	}
	serving.Wait()
	return err
}

func (s *gwsServer) upgrade(w http.ResponseWriter, r *http.Request) {
	conn, err := s.upgrader.Upgrade(w, r)
	if err != nil {
		return // gws has already sent an error response
	}
	go conn.ReadLoop() // return early to free the HTTP server's buffers, as gws recommends
}

// OnClose implements gws.Event. It runs on the connection's goroutine.
func (s *gwsServer) OnClose(conn *gws.Conn, _ error) {
	channel, ok := conn.Session().Load("channel")
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	name := channel.(string)
	s.channels[name] = slices.DeleteFunc(s.channels[name], func(c *gws.Conn) bool { return c == conn })
}

// OnPing implements gws.Event.
func (s *gwsServer) OnPing(conn *gws.Conn, payload []byte) { _ = conn.WritePong(payload) }

// OnMessage implements gws.Event.
func (s *gwsServer) OnMessage(conn *gws.Conn, message *gws.Message) {
	defer message.Close()
	p, _ := codec.Parse(conn.SubProtocol())
	commands, err := codec.DecodeClient(p, message.Bytes())
	if err != nil {
		_ = conn.WriteClose(1002, nil)
		return
	}
	for _, m := range commands {
		s.handleCommand(conn, p, m)
	}
}

func (s *gwsServer) handleCommand(conn *gws.Conn, p codec.Protocol, m *clientv1.ClientMessage) {
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		write(conn, p, connectedMessage(m.Id))
	case *clientv1.ClientMessage_Subscribe:
		name := body.Subscribe.Channel
		conn.Session().Store("channel", name)
		s.mu.Lock()
		s.channels[name] = append(s.channels[name], conn)
		s.mu.Unlock()
		write(conn, p, subscribedMessage(m.Id, name))
	case *clientv1.ClientMessage_Publish:
		s.publish(p, body.Publish)
	}
}

// publish sends a message to all subscribers of a channel, assuming that they use wire
// format p.
func (s *gwsServer) publish(p codec.Protocol, m *clientv1.Publish) {
	push := publicationMessage(m)
	s.mu.Lock()
	conns := slices.Clone(s.channels[m.Channel])
	s.mu.Unlock()
	if len(conns) == 1 {
		write(conns[0], p, push)
		return
	}
	broadcaster := gws.NewBroadcaster(opcode(p), codec.AppendServer(nil, p, push))
	defer broadcaster.Close()
	for _, c := range conns {
		_ = broadcaster.Broadcast(c, nil) // if the write fails, OnClose cleans up
	}
}

// connectedMessage, subscribedMessage and publicationMessage build the only messages that
// the servers send.
func connectedMessage(id uint32) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Connected{
		Connected: &clientv1.Connected{Session: "bare"}}}
}

func subscribedMessage(id uint32, channel string) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Subscribed{
		Subscribed: &clientv1.Subscribed{Channel: channel}}}
}

func publicationMessage(m *clientv1.Publish) *clientv1.ServerMessage {
	return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{
		Publication: &clientv1.Publication{Channel: m.Channel, Data: m.Data}}}
}

func write(conn *gws.Conn, p codec.Protocol, m *clientv1.ServerMessage) {
	_ = conn.WriteMessage(opcode(p), codec.AppendServer(nil, p, m)) // if the write fails, OnClose cleans up
}

func opcode(p codec.Protocol) gws.Opcode {
	if p.Text() {
		return gws.OpcodeText
	}
	return gws.OpcodeBinary
}

// adminHandler serves the endpoints that a server.Meter reads.
func adminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		for name, v := range map[string]uint64{
			"heap_alloc": m.HeapAlloc, "stack_inuse": m.StackInuse, "mspan_inuse": m.MSpanInuse,
			"mcache_inuse": m.MCacheInuse, "buck_hash_sys": m.BuckHashSys, "gc_sys": m.GCSys, "other_sys": m.OtherSys,
		} {
			fmt.Fprintf(w, "go_memstats_%s_bytes %d\n", name, v)
		}
		own, err := server.NewMeter("", syscall.Getpid()).Read(context.Background())
		if err != nil {
			return // not running on Linux; the benchmark reports that the metric is missing
		}
		fmt.Fprintf(w, "process_cpu_seconds_total %g\nprocess_resident_memory_bytes %d\n", own.CPU.Seconds(), own.RSS)
	})
	return mux
}
