package sse

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"hawser/edge/transport/admission"
	"hawser/proto/codec"
)

// ErrNoStream says that an event stream has ended.
var ErrNoStream = errors.New("eventstream: no such stream")

// errBusy says that a stream takes no commands for now.
var errBusy = errors.New("eventstream: the stream takes no commands")

// Others finds the event streams of other nodes: a balancer may lead a client's
// requests anywhere.
type Others interface {
	// Command hands commands to a stream of another node, and returns ErrNoStream when
	// that node has no such stream.
	Command(ctx context.Context, node, tenant, id string, commands []byte) error
}

// Engine serves the connection behind a stream.
type Engine interface {
	// Serve takes a connection whose request admission has counted. It owns nc from then on,
	// unless it fails.
	Serve(nc net.Conn, r admission.Request, client netip.Addr) error
}

// Recorder counts requests. Calls are cheap, safe for concurrent use, and never block.
type Recorder interface {
	// StreamCommand counts a request with commands for an event stream.
	StreamCommand(Proof)
}

// Config tunes a Server.
type Config struct {
	Node            string // id of this node
	MaxMessageBytes int    // bounds the commands of one request
	RequireSecret   bool   // commands without the stream's secret are rejected
}

// Deps are the parts that a Server uses. All but Others are required.
type Deps struct {
	Admission *admission.Admission
	Engine    Engine
	Others    Others // nil if there are no other nodes
	Recorder  Recorder
	Logger    *slog.Logger
}

// Server serves the event streams of a node.
type Server struct {
	// Immutable after New.
	config    Config
	admission *admission.Admission
	engine    Engine
	others    Others
	recorder  Recorder
	log       *slog.Logger

	noteName rate.Sometimes // limits the log lines about commands without a secret

	mu  sync.Mutex
	all map[string]*streamConn // guarded by mu; by name
}

// New returns a Server without streams.
func New(c Config, d Deps) *Server {
	return &Server{config: c, admission: d.Admission, engine: d.Engine, others: d.Others, recorder: d.Recorder, log: d.Logger,
		noteName: rate.Sometimes{Interval: time.Hour}, all: make(map[string]*streamConn)}
}

// ServeHTTP serves /ws/{tenant}:
//
//	OPTIONS          a CORS preflight
//	POST             opens a stream; the body has the first commands
//	GET ?channel=    opens a stream that follows channels
//	POST ?stream=    more commands for a stream; without commands, its normal end
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.admission.AllowPage(w, r) {
		return
	}
	tenant, _, refusal := s.admission.ReadPath(r)
	switch {
	case r.Method == http.MethodOptions: // a page cannot read the status of a failed preflight
		admission.AnswerPreflight(w, r)
	case refusal != nil:
		refusal.Answer(w)
	case r.Method == http.MethodGet:
		s.follow(w, r, tenant)
	default:
		s.servePost(w, r, tenant)
	}
}

// Refusals of event streams only; as those of /v1/place they are not counted.
var (
	refuseCommands = admission.NewRefusal(413, "too_big", "the commands are larger than edge.max_message_bytes", 0)
	refuseSlowBody = admission.NewRefusal(408, "body_timeout", "the request body did not arrive in time", 0)
	refuseBadBody  = admission.NewRefusal(400, "bad_request", "the request body is incomplete or malformed", 0)
	refuseNoStream = admission.NewRefusal(404, "no_stream", "this stream has ended: open another one", 0)
	refuseNoSecret = admission.NewRefusal(403, "stream_secret", "the body must begin with the line secret=SECRET, from the first event of the stream: update the SDK", 0)
	refuseBusy     = admission.NewRefusal(503, "busy", "the node of this stream takes no commands now", 1)
)

func (s *Server) servePost(w http.ResponseWriter, r *http.Request, tenant string) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, int64(s.config.MaxMessageBytes+maxSecretLine)))
	_, commands, hasSecret := cutSecret(body)
	name := r.URL.Query().Get(admission.StreamQuery)
	switch {
	case errors.As(err, new(*http.MaxBytesError)), len(commands) > s.config.MaxMessageBytes:
		refuseCommands.Answer(w)
	case errors.Is(err, os.ErrDeadlineExceeded):
		refuseSlowBody.Answer(w)
	case err != nil:
		refuseBadBody.Answer(w)
	case name == "":
		s.serve(w, r, tenant, body, nil)
	case !hasSecret && !matchesOpener(name, r):
		s.recorder.StreamCommand(ProofRejected)
		refuseNoSecret.Answer(w)
	default:
		s.answerCommands(w, r, tenant, name, body)
	}
}

func (s *Server) answerCommands(w http.ResponseWriter, r *http.Request, tenant, name string, body []byte) {
	node, _, _ := strings.Cut(name, ".")
	err := s.Command(tenant, name, body)
	if errors.Is(err, ErrNoStream) && node != "" && node != s.config.Node && s.others != nil {
		err = s.others.Command(r.Context(), node, tenant, name, body)
	}
	_, _, hasSecret := cutSecret(body)
	switch {
	case err == nil:
		w.WriteHeader(http.StatusNoContent)
	case !errors.Is(err, ErrNoStream):
		refuseBusy.Answer(w)
	case s.config.RequireSecret && !hasSecret: // the stream's node does not report its reason
		refuseNoSecret.Answer(w)
	default:
		refuseNoStream.Answer(w)
	}
}

// Goroutines is how many net/http needs for an event stream, beside that of the engine.
const Goroutines = 2

// Open is how many event streams there are.
func (s *Server) Open() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all)
}

// Command hands the commands in the body of a request to a stream of this node. It returns
// ErrNoStream if there is no such stream, or if the sender may not use it.
func (s *Server) Command(tenant, name string, body []byte) error {
	s.mu.Lock()
	c := s.all[name]
	s.mu.Unlock()
	if c == nil || c.tenant != tenant || c.secret == "" {
		return ErrNoStream
	}
	commands, err := s.authorize(c, body)
	if err != nil {
		return err
	}
	select {
	case <-c.begun:
		return c.command(commands)
	case <-c.done:
		return ErrNoStream
	}
}

// serve opens a stream, and returns when it has ended. f is nil for a POST.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, tenant string, commands []byte, f *follower) {
	control := http.NewResponseController(w)
	if s.admission.Draining() {
		s.admission.RefuseStream(w, r, admission.RefuseDraining)
		return
	}
	if err := errors.Join(control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})); err != nil {
		s.admission.RefuseStream(w, r, refuseBusy)
		return
	}
	engineSide, clientSide := net.Pipe()
	c := &streamConn{Conn: engineSide, commands: clientSide, tenant: tenant, control: control, out: newOutput(w, r), follower: f, begun: make(chan struct{}), done: make(chan struct{})}
	if f == nil {
		c.secret = rand.Text()
	}
	name := newName(s.config.Node, r)
	defer s.register(name, c)() // before the client has the name
	c.open(name)
	_, path, _ := s.admission.ReadPath(r) // ServeHTTP has let it pass
	request := admission.Request{HTTP: r, Tenant: tenant, Path: path, Protocol: codec.JSON, Token: admission.Bearer(r.Header.Get("Authorization"))}
	if s.engine.Serve(c, request, clientOf(r)) != nil {
		c.Close()
	} else if len(commands) > 0 {
		c.command(commands) // an error means that the stream has ended
	}
	close(c.begun)
	select {
	case <-c.done:
	case <-r.Context().Done(): // the client has gone
		c.Close()
	}
	c.replies.Wait()
	control.SetWriteDeadline(time.Now().Add(endWait)) // the engine's may have passed
	c.out.start()                                     // if the connection was cut before its status was known, the client reconnects
}

// register makes a stream reachable by its name until the returned function is called.
func (s *Server) register(name string, c *streamConn) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[name] = c
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, name)
	}
}

// clientOf returns the address of the client. It is invalid if a proxy names none.
func clientOf(r *http.Request) netip.Addr {
	remote, _ := netip.ParseAddrPort(r.RemoteAddr)
	return remote.Addr().Unmap()
}
