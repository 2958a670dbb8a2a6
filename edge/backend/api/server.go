package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/refusals"
)

// MaxRequestBytes is the maximum size of a request, both before and after decompression. It
// is large enough for the base64 encoding of the largest publication that NATS accepts by
// default, with room to spare for a batch.
const MaxRequestBytes = 2 << 20

// DefaultMaxCalls is the default limit on calls in progress. Their memory has a separate limit.
const DefaultMaxCalls = 512

// callTimeout is the timeout for a single call. The operations within a call have shorter
// timeouts. A publication waits up to 5 seconds for JetStream, and a request to all nodes
// times out even sooner.
const callTimeout = 30 * time.Second

// abortTime is how long before its deadline Close fails the remaining calls, so that their responses can
// still be sent. net/http polls twice per second, and keeps an HTTP/2 connection for a second after GOAWAY.
const abortTime = 2 * time.Second

// Config holds the settings of a Server. A limit of zero selects the default.
type Config struct {
	// TLS enables HTTPS if it is not nil.
	TLS *tls.Config
	// MaxCalls is the maximum number of calls in progress. Additional calls are rejected
	// with 503. The default is DefaultMaxCalls.
	MaxCalls int
	// MemoryBytes is the memory of the node, of which the calls in progress may use a fixed part.
	// The default is memlimit.NodeBytes.
	MemoryBytes int64
	// MaxPublications, MaxSends and MaxPendingBytes limit the publications and direct
	// messages that the Broker has not yet completed. When a limit is reached, further
	// messages wait instead of failing, provided that the limits are lower than the
	// Broker's capacity. The defaults are 4096 publications, 2048 direct messages and 8
	// MiB.
	MaxPublications, MaxSends, MaxPendingBytes int
}

// Deps holds the dependencies of a Server. All fields except Evacuating, Tenants, IsLoading and
// IsCatchingUp are required.
type Deps struct {
	Broker   Broker
	Cluster  Cluster
	States   States
	Tenants  Tenants
	Recorder Recorder
	Observer Observer
	Logger   *slog.Logger
	// IsLoading reports whether the node is still loading the tenants' keys. An unknown key is then
	// rejected with 503, because backends do not retry after 401.
	IsLoading func() bool
	// IsCatchingUp reports whether the keys and rules may be outdated. Every call then fails with status 503.
	IsCatchingUp func() bool
	// AwaitKeys, if set, waits briefly while the node may have missed the revocation of a key. If it returns false,
	// the call fails with status 503.
	AwaitKeys func() bool
	// RecordUse, if set, is called with the hash of each valid key that is used. It must be cheap.
	RecordUse func(hash [sha256.Size]byte)
	// Ready returns nil if the node should receive calls. Its result determines the gRPC
	// health status.
	Ready func() error
	// Evacuating reports whether the node is moving its clients to other nodes. During an
	// evacuation, the server closes each API connection after sending a response, so that
	// the next call goes through the load balancer again.
	Evacuating func() bool
	// AdmitMessage counts a publication, an update or a direct message toward its tenant's rate
	// limit, or returns the error for the caller. It must not block. If it is nil, there is no limit.
	AdmitMessage func(tenant string) error
	// AdmitMessages is like AdmitMessage for a group of messages, all or none of which are admitted.
	AdmitMessages func(tenant string, n int) error
	// Report is called for each failure that may require an operator's attention. The cause
	// never contains a bearer token. Report must be cheap and safe for concurrent use.
	Report func(kind Failure, cause error)
}

// Access holds the settings that can be reloaded while a Server is running.
type Access struct {
	Keys []Key
	// Rules lists the channel rules in order. The first matching rule applies.
	Rules []channelrule.Rule
	// Gateways lists the HTTP APIs of other products.
	Gateways []Gateway
}

// rule returns the first channel rule that matches the given channel. It returns an error
// if the channel name is invalid or if there is no match.
func (a *Access) rule(tenant, channel string) (*channelrule.Rule, error) {
	rule, known := channelrule.Find(a.Rules, tenant, channel)
	if err := names.CheckChannel(channel); err != nil {
		return rule, newError(400, err.Error())
	}
	if !known {
		return rule, errUnknownChannel
	}
	return rule, nil
}

// Server serves the application API. It is safe for concurrent use.
type Server struct {
	// Immutable after New.
	broker        Broker
	cluster       Cluster
	states        States
	tenants       Tenants     // may be nil
	isLoading     func() bool // may be nil
	awaitKeys     func() bool // may be nil
	catchingUp    func() bool // may be nil
	recorder      Recorder
	ready         func() error
	evacuating    func() bool                      // may be nil
	admitMessages func(tenant string, n int) error // may be nil
	recordUse     func(hash [sha256.Size]byte)     // may be nil
	report        func(Failure, error)
	observer      Observer                            // may be nil
	routes        map[string]route                    // keyed by path
	requests      map[string]protoreflect.MessageType // keyed by method
	errors        *connect.ErrorWriter
	tls           *tls.Config // may be nil
	log           *slog.Logger
	refusals      *refusals.Log

	callCtx     context.Context    // canceled when Close stops waiting for the calls in progress
	cancelCalls context.CancelFunc // with the cause errAborted
	serving     context.Context    // canceled when Close is called
	endServing  context.CancelFunc

	// Safe for concurrent use.
	access      atomic.Pointer[Access] // replaced by Reload
	conns       *connections
	slots       *callSlots
	appendSlots *callSlots
	memory      *callMemory
	pending     *pendingBudget
	timeouts    sharedTimeouts
	natsCalls   sync.WaitGroup // calls over NATS that are in progress

	keepAliveEnded atomic.Bool  // see EndKeepAlive
	lastKeptAlive  atomic.Int64 // when the last HTTP/1 request began whose connection stayed open, from steady.Nanos
	isAccepting    atomic.Bool

	mu       sync.Mutex
	pausing  atomic.Bool      // written while mu is held
	listener deadlineListener // guarded by mu; nil before Serve, and if the listener cannot pause
	http     *http.Server     // guarded by mu
	retired  []*http.Server   // guarded by mu; one for each abandoned pause, because its calls may still be running

	outsideCalls    callGroup    // calls to gateways that arrived on another HTTP server
	outsideRequests atomic.Int64 // like outsideCalls, but includes calls whose body is still arriving
}

// New returns a Server that uses the given keys and channel rules. Call Serve to accept
// HTTP connections.
func New(cfg Config, deps Deps, access Access) *Server {
	maxCalls := cmp.Or(cfg.MaxCalls, DefaultMaxCalls)
	s := &Server{
		broker:        deps.Broker,
		cluster:       deps.Cluster,
		recorder:      deps.Recorder,
		ready:         deps.Ready,
		evacuating:    deps.Evacuating,
		admitMessages: deps.AdmitMessages,
		recordUse:     deps.RecordUse,
		report:        deps.Report,
		routes:        make(map[string]route),
		requests:      make(map[string]protoreflect.MessageType),
		errors:        connect.NewErrorWriter(),
		states:        deps.States,
		observer:      deps.Observer,
		tenants:       deps.Tenants,
		isLoading:     deps.IsLoading,
		catchingUp:    deps.IsCatchingUp,
		awaitKeys:     deps.AwaitKeys,
		slots:         newCallSlots(maxCalls),
		appendSlots:   newCallSlots(appendsPerCall * maxCalls),
		memory:        newCallMemory(cmp.Or(cfg.MemoryBytes, memlimit.NodeBytes())),
		pending: newPendingBudget(cmp.Or(cfg.MaxPendingBytes, 8<<20), cmp.Or(cfg.MaxPublications, 4096),
			cmp.Or(cfg.MaxSends, 2048)),
	}
	s.pending.admit = deps.AdmitMessage
	s.conns = newConnections(max(connectionsPerCall*maxCalls, minConnections), s.recordEviction)
	callCtx, cancel := context.WithCancelCause(context.Background())
	s.callCtx, s.cancelCalls = callCtx, func() { cancel(errAborted) }
	s.serving, s.endServing = context.WithCancel(context.Background())
	s.Reload(access)
	methods := appService().Methods()
	for i := range methods.Len() {
		s.addMethod(methods.Get(i))
	}
	s.addHealth()
	s.addReflection()
	s.tls, s.log = cfg.TLS, deps.Logger
	s.refusals = refusals.NewLog(deps.Logger)
	s.http = s.newHTTP()
	return s
}

func (s *Server) newHTTP() *http.Server {
	server := &http.Server{
		Handler:           s,
		TLSConfig:         s.tls.Clone(),
		BaseContext:       func(net.Listener) context.Context { return s.callCtx },
		ConnContext:       s.conns.accept,
		ConnState:         s.conns.observeState,
		Protocols:         new(http.Protocols),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second,
		WriteTimeout:      callTimeout + 15*time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
	}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetHTTP2(true)
	server.Protocols.SetUnencryptedHTTP2(true) // gRPC without TLS
	return server
}

const (
	longPath  = "/hawser.app.v1.App/"
	shortPath = "/v1/"
)

func appService() protoreflect.ServiceDescriptor {
	return appv1.File_app_v1_app_proto.Services().ByName("App")
}

// Methods returns the names of the schema's methods as they appear in /v1/NAME paths and in
// metric labels. The list does not include AppendMethod.
func Methods() (all []string) {
	methods := appService().Methods()
	for i := range methods.Len() {
		all = append(all, strings.ToLower(string(methods.Get(i).Name())))
	}
	return all
}

// addMethod routes both the gRPC path and the /v1/ path of a method to s.serveCall.
func (s *Server) addMethod(m protoreflect.MethodDescriptor) {
	name := string(m.Name())
	request, err := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
	if err != nil {
		panic(fmt.Sprintf("api: cannot find the request type of %s: %v", name, err))
	}
	r := route{method: strings.ToLower(name), handler: connect.NewUnaryHandlerSimple(longPath+name, s.serveCall,
		connect.WithReadMaxBytes(MaxRequestBytes), connect.WithCompressMinBytes(1<<10),
		connect.WithCodec(payloadCodec("json")), connect.WithCodec(payloadCodec("proto")))}
	s.routes[longPath+name], s.routes[shortPath+r.method] = r, r
	s.requests[r.method] = request
}

// Reload replaces the keys and the channel rules. A call whose key is removed starts no further operation.
func (s *Server) Reload(access Access) { s.access.Store(&access) }

// Serve accepts connections on l until Close is called or l fails. It closes l before it
// returns.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close()
	for server := s.awaitTurn(l); server != nil; server = s.awaitTurn(l) {
		var err error
		if s.tls != nil {
			err = server.ServeTLS(lentListener{l, s}, "", "")
		} else {
			err = server.Serve(lentListener{l, s})
		}
		if !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, errPaused) {
			return fmt.Errorf("application API: %w", err)
		}
	}
	return nil
}

// Close stops accepting calls and waits for the calls in progress. Calls that are still waiting
// abortTime before the deadline of ctx fail with 503. If ctx is done first, Close aborts the remaining
// calls and returns an error. ServeNATS must not be called during or after Close.
func (s *Server) Close(ctx context.Context) error {
	defer s.cancelCalls()
	s.endServing()
	context.AfterFunc(ctx, s.cancelCalls)
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) > abortTime {
		defer time.AfterFunc(time.Until(deadline)-abortTime, func() {
			s.conns.closeUnused() // net/http waits 5 seconds for the first request on a connection
			s.cancelCalls()
		}).Stop()
	}
	defer s.natsCalls.Wait()
	defer s.outsideCalls.close()
	s.mu.Lock()
	servers := append([]*http.Server{s.http}, s.retired...)
	s.mu.Unlock()
	var failure error
	for _, server := range servers {
		if err := server.Shutdown(ctx); err != nil {
			failure = errors.Join(fmt.Errorf("application API: calls in progress were aborted: %w", err),
				server.Close())
		}
	}
	return failure
}
