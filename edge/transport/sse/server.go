package sse

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hawser/edge/transport/admission"
)

// ErrNoStream is returned if an event stream does not exist or the sender may not use it.
var ErrNoStream = errors.New("sse: event stream not found")

// ErrBusy is returned if commands were not accepted because the node is being upgraded, or because
// the engine did not read them within commandWait.
var ErrBusy = errors.New("sse: event stream is not accepting commands")

// Forwarder forwards commands to event streams on other nodes. It is needed because a load
// balancer may send each of a client's requests to a different node.
type Forwarder interface {
	// Command delivers commands to an event stream on the given node. It returns
	// ErrNoStream if the stream does not exist on that node.
	Command(ctx context.Context, node, tenant, id string, commands []byte) error
}

// Engine serves the connection of an event stream.
type Engine interface {
	// Serve starts serving a connection. Admission control has already counted the
	// connection's HTTP request. On success, the engine owns nc.
	Serve(nc net.Conn, r admission.Request, client netip.Addr) error
	// CanAdopt reports whether the engine can take the socket of a request from net/http.
	CanAdopt(r *http.Request) bool
	// Adopt takes ownership of such a socket, and serves d on it. The last argument holds the client's
	// first frames.
	Adopt(nc net.Conn, d *Direct, r admission.Request, client netip.Addr, first []byte)
}

// Recorder counts event stream requests. Its methods must be cheap, safe for concurrent
// use, and non-blocking.
type Recorder interface {
	// StreamCommand records a request that sends commands to an event stream.
	StreamCommand(Proof)
}

// Config holds the settings of a Server.
type Config struct {
	Node            string // ID of this node
	MaxMessageBytes int    // maximum size of the commands in one request
}

// Deps holds the dependencies of a Server. All fields except Forwarder are required.
type Deps struct {
	Admission *admission.Admission
	Engine    Engine
	Forwarder Forwarder // nil if there are no other nodes
	Recorder  Recorder
}

// Server serves the event streams of a node.
type Server struct {
	// Immutable after New.
	admission *admission.Admission
	engine    Engine
	others    Forwarder
	recorder  Recorder

	config   atomic.Pointer[Config] // replaced by Reload
	largest  atomic.Int64           // the highest MaxMessageBytes so far
	handlers atomic.Int64           // number of open streams that net/http writes

	mu  sync.Mutex
	all map[string]*inbox // guarded by mu; the streams that accept commands, by name
}

// New returns a Server with no open event streams.
func New(c Config, d Deps) *Server {
	s := &Server{admission: d.Admission, engine: d.Engine, others: d.Forwarder, recorder: d.Recorder,
		all: make(map[string]*inbox)}
	s.Reload(c)
	return s
}

// Reload replaces the settings. It must not be called concurrently with itself.
func (s *Server) Reload(c Config) {
	s.largest.Store(max(s.largest.Load(), int64(c.MaxMessageBytes)))
	s.config.Store(&c)
}

// ServeHTTP serves the following requests to /ws/{tenant}:
//
//	OPTIONS        responds to a CORS preflight
//	POST           opens an event stream; the body contains the first commands
//	GET ?channel=  opens a read-only event stream of the given channels
//	POST ?stream=  sends commands to a stream, or closes it if there are no commands
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.admission.AllowOrigin(w, r) {
		return
	}
	tenant, _, refusal := s.admission.ReadPath(r)
	switch {
	case r.Method == http.MethodOptions: // a web page cannot read the status of a failed CORS preflight request
		admission.RespondToPreflight(w, r)
	case refusal != nil:
		s.admission.Reject(w, r, refusal)
	case r.Method == http.MethodGet:
		s.serveReadOnlyStream(w, r, tenant)
	default:
		s.servePost(w, r, tenant)
	}
}

// These refusals are specific to event streams. They are not handshake refusals, so they
// are not counted in metrics.
var (
	refuseCommands = admission.NewRefusal(413, "too_big", "the commands in the request exceed the size limit (edge.max_message_bytes)", 0)
	refuseSlowBody = admission.NewRefusal(408, "body_timeout", "timed out waiting for the request body", 0)
	refuseBadBody  = admission.NewRefusal(400, "bad_request", "the request body is incomplete or malformed", 0)
	refuseNoStream = admission.NewRefusal(404, "no_stream", "this event stream has ended; open a new one", 0)
	refuseNoSecret = admission.NewRefusal(403, "stream_secret", "the request body must start with the line secret=SECRET, where SECRET is the value from the stream's first event; if you use an SDK, update it", 0)
	refuseBusy     = admission.NewRefusal(503, "busy", "the node that serves this event stream is temporarily not accepting commands", 1)
)

func (s *Server) servePost(w http.ResponseWriter, r *http.Request, tenant string) {
	name, limit := r.URL.Query().Get(admission.StreamQuery), s.config.Load().MaxMessageBytes
	if name != "" { // an open stream keeps the limit that its client was told, which the engine enforces
		limit = int(s.largest.Load())
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, int64(limit+maxSecretLine)))
	_, commands, hasSecret := cutSecret(body)
	switch {
	case errors.As(err, new(*http.MaxBytesError)), len(commands) > limit:
		s.admission.Reject(w, r, refuseCommands)
	case errors.Is(err, os.ErrDeadlineExceeded):
		s.admission.Reject(w, r, refuseSlowBody)
	case err != nil:
		s.admission.Reject(w, r, refuseBadBody)
	case name == "":
		s.serve(w, r, tenant, body, nil)
	case !hasSecret:
		s.recorder.StreamCommand(ProofRejected)
		s.admission.Reject(w, r, refuseNoSecret)
	default:
		s.serveCommands(w, r, tenant, name, body)
	}
}

func (s *Server) serveCommands(w http.ResponseWriter, r *http.Request, tenant, name string, body []byte) {
	node, _, _ := strings.Cut(name, ".")
	err := s.Command(tenant, name, body)
	if errors.Is(err, ErrNoStream) && node != "" && node != s.config.Load().Node && s.others != nil {
		err = s.others.Command(r.Context(), node, tenant, name, body)
	}
	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case !errors.Is(err, ErrNoStream):
		s.admission.Reject(w, r, refuseBusy)
	default:
		s.admission.Reject(w, r, refuseNoStream)
	}
}

// Goroutines returns the number of goroutines that net/http uses for event streams, which is two for
// each stream that it writes.
func (s *Server) Goroutines() int { return 2 * int(s.handlers.Load()) }

// Command delivers the commands in a request body to an event stream on this node. It
// returns ErrNoStream if the stream does not exist or the sender may not use it.
func (s *Server) Command(tenant, name string, body []byte) error {
	s.mu.Lock()
	c := s.all[name]
	s.mu.Unlock()
	if c == nil || c.tenant != tenant {
		return ErrNoStream
	}
	commands, err := s.authorize(c, body)
	if err != nil {
		return err
	}
	return c.receiver.Receive(commandFrame(c.protocol, commands))
}

// postpone logs a temporary refusal, and sends it in a form after which the client tries again.
func (s *Server) postpone(w http.ResponseWriter, r *http.Request, refusal *admission.Refusal) {
	s.admission.LogRefusal(r, refusal)
	s.admission.RefuseStream(w, r, refusal)
}

// serve opens an event stream. Unless the engine adopts the socket, it blocks until the stream ends.
// The follower argument is nil for a POST request.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, tenant string, commands []byte, f *follower) {
	control := http.NewResponseController(w)
	if s.admission.Draining() {
		s.postpone(w, r, admission.RefuseDraining)
		return
	}
	if refusal := s.admission.CheckNewClient(f == nil); refusal != nil {
		s.postpone(w, r, refusal)
		return
	}
	if err := errors.Join(control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})); err != nil {
		s.postpone(w, r, refuseBusy)
		return
	}
	name := s.config.Load().Node + "." + rand.Text()
	_, path, _ := s.admission.ReadPath(r) // ServeHTTP has already validated the path
	request := admission.Request{HTTP: r, Tenant: tenant, Path: path, Protocol: admission.StreamProtocol(r),
		Token: admission.Bearer(r.Header.Get("Authorization"))}
	var first []byte
	if len(commands) > 0 {
		first = commandFrame(request.Protocol, commands)
	}
	if !s.engine.CanAdopt(r) {
		c := &streamConn{control: control, started: make(chan struct{}), done: make(chan struct{})}
		c.Conn, c.commands = net.Pipe()
		c.open(w, r, name, tenant, f)
		s.serveConn(c, request, first)
	} else if nc, _, err := control.Hijack(); err == nil { // otherwise the client has disconnected
		d := &Direct{response: response{header: w.Header(), chunked: r.ProtoAtLeast(1, 1)}}
		d.open(&d.response, r, name, tenant, f)
		s.engine.Adopt(nc, d, request, clientOf(r), first)
	}
}

// serveConn serves a stream through net/http, and blocks until it ends.
func (s *Server) serveConn(c *streamConn, request admission.Request, first []byte) {
	r := request.HTTP
	s.handlers.Add(1)
	defer s.handlers.Add(-1)
	s.register(c.inbox, c) // register the stream before the client receives its name
	defer s.unregister(c.inbox)
	c.flush() // any error is returned by the next write
	if s.engine.Serve(c, request, clientOf(r)) != nil {
		c.Close()
	} else if first != nil {
		c.send(first) // fails only if the stream has ended
	}
	close(c.started)
	select {
	case <-c.done:
	case <-r.Context().Done(): // the client has disconnected
		c.Close()
	}
	c.replies.Wait()
	c.control.SetWriteDeadline(time.Now().Add(endWait)) // the write deadline that the engine set may have expired
	c.out.start()                                       // if no status has been sent yet, send 200 so that the client reconnects
}

// register makes a stream reachable by its name. Like unregister, it does nothing for a read-only stream.
func (s *Server) register(in *inbox, receiver Receiver) {
	if in != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		in.receiver, s.all[in.name] = receiver, in
	}
}

func (s *Server) unregister(in *inbox) {
	if in != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, in.name)
	}
}

// clientOf returns the client's address. The result is invalid if the request came through
// a proxy that did not report the address.
func clientOf(r *http.Request) netip.Addr {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr)
	return remote.Addr().Unmap()
}
