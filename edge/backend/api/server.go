package api

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
)

// MaxRequestBytes is the longest request, also when it is sent compressed: the
// largest publication that NATS takes by default in base64, with room for a batch.
const MaxRequestBytes = 2 << 20

// DefaultMaxCalls is how many calls may be under way: with the longest requests
// they take 1 GiB.
const DefaultMaxCalls = 512

// callTimeout bounds one call. A publication waits for its stream 5 s, a question
// to all nodes less.
const callTimeout = 30 * time.Second

// Config tunes a Server. A zero limit selects the default.
type Config struct {
	// TLS serves https:// where it is not nil.
	TLS *tls.Config
	// MaxCalls is the maximum number of calls in progress. Further calls get 503. Default
	// DefaultMaxCalls.
	MaxCalls int
	// MaxPublications, MaxSends and MaxPendingBytes limit the publications and direct messages
	// that the Broker has not completed. Further ones wait, so the limits must be below the
	// capacity of the Broker. Defaults 4096, 2048 and 8 MiB.
	MaxPublications, MaxSends, MaxPendingBytes int
}

// Deps are what a Server needs; only Evacuating may be nil.
type Deps struct {
	Broker   Broker
	Cluster  Cluster
	Recorder Recorder
	Logger   *slog.Logger
	// Ready returns nil if the node should receive calls. It decides the gRPC health status.
	Ready func() error
	// Evacuating reports whether the node is sending its clients away. Each connection is then
	// closed after its response, so that the next call goes through the balancer again.
	Evacuating func() bool
	// Report receives each failure that may need an operator. The cause never contains a bearer
	// token. Report must be cheap and safe for concurrent use.
	Report func(kind Failure, cause error)
}

// Access is what may change while a Server runs.
type Access struct {
	Keys []Key
	// Rules are those of channels, in their order: the first that matches counts.
	Rules []Rule
}

// Rule is what counts here of a rule of channels.
type Rule struct {
	Pattern  string
	Presence bool
	Bytes    bool // the data is bytes, also where it looks like text
}

// rule is that of a channel, or why there is none.
func (a *Access) rule(channel string) (Rule, error) {
	if err := names.CheckChannel(channel); err != nil {
		return Rule{}, refusal(400, err.Error())
	}
	i := slices.IndexFunc(a.Rules, func(r Rule) bool { return names.Match(r.Pattern, channel) })
	if i < 0 {
		return Rule{}, errUnknownChannel
	}
	return a.Rules[i], nil
}

// Server answers applications. Its methods may be called from any goroutine.
type Server struct {
	// Immutable after New.
	broker     Broker
	cluster    Cluster
	recorder   Recorder
	ready      func() error
	evacuating func() bool // nil: never
	report     func(Failure, error)
	routes     map[string]route                    // by path
	requests   map[string]protoreflect.MessageType // by method
	errors     *connect.ErrorWriter
	http       http.Server

	life       context.Context // ends when Close gives up on the calls in progress
	end        context.CancelFunc
	serving    context.Context // ends when Close is called
	endServing context.CancelFunc

	// Safe for concurrent use.
	access  atomic.Pointer[Access] // replaced by Reload
	conns   *connections
	slots   *callSlots
	pending *pendingBudget
	asked   sync.WaitGroup // calls by NATS
}

// New makes a Server.
func New(cfg Config, deps Deps, access Access) *Server {
	maxCalls := cmp.Or(cfg.MaxCalls, DefaultMaxCalls)
	s := &Server{broker: deps.Broker, cluster: deps.Cluster, recorder: deps.Recorder, ready: deps.Ready, evacuating: deps.Evacuating, report: deps.Report,
		routes: make(map[string]route), requests: make(map[string]protoreflect.MessageType), errors: connect.NewErrorWriter(),
		slots:   newCallSlots(maxCalls),
		pending: newPendingBudget(cmp.Or(cfg.MaxPendingBytes, 8<<20), cmp.Or(cfg.MaxPublications, 4096), cmp.Or(cfg.MaxSends, 2048))}
	s.conns = newConnections(max(connectionsPerCall*maxCalls, minConnections), s.recordEviction)
	s.life, s.end = context.WithCancel(context.Background())
	s.serving, s.endServing = context.WithCancel(context.Background())
	s.Reload(access)
	methods := appService().Methods()
	for i := range methods.Len() {
		s.addMethod(methods.Get(i))
	}
	s.addHealth()
	s.addReflection()
	s.http = http.Server{Handler: s, TLSConfig: cfg.TLS, ConnContext: s.conns.accept, ConnState: s.conns.observeState, Protocols: new(http.Protocols),
		ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 15 * time.Second, WriteTimeout: callTimeout + 15*time.Second, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(deps.Logger.Handler(), slog.LevelDebug)}
	s.http.Protocols.SetHTTP1(true)
	s.http.Protocols.SetHTTP2(true)
	s.http.Protocols.SetUnencryptedHTTP2(true) // gRPC without TLS
	return s
}

const (
	longPath  = "/hawser.app.v1.App/"
	shortPath = "/v1/"
)

func appService() protoreflect.ServiceDescriptor {
	return appv1.File_app_v1_app_proto.Services().ByName("App")
}

// Methods are the names of all methods in the short path, for metrics.
func Methods() (all []string) {
	methods := appService().Methods()
	for i := range methods.Len() {
		all = append(all, strings.ToLower(string(methods.Get(i).Name())))
	}
	return all
}

// addMethod routes both paths of a method to s.serveCall.
func (s *Server) addMethod(m protoreflect.MethodDescriptor) {
	name := string(m.Name())
	request, err := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
	if err != nil {
		panic(fmt.Sprintf("app: request type of %s: %v", name, err))
	}
	r := route{method: strings.ToLower(name), handler: connect.NewUnaryHandlerSimple(longPath+name, s.serveCall,
		connect.WithReadMaxBytes(MaxRequestBytes), connect.WithCompressMinBytes(1<<10),
		connect.WithCodec(payloadCodec("json")), connect.WithCodec(payloadCodec("proto")))}
	s.routes[longPath+name], s.routes[shortPath+r.method] = r, r
	s.requests[r.method] = request
}

// Reload replaces keys and rules; calls under way go on.
func (s *Server) Reload(access Access) { s.access.Store(&access) }

// Serve answers until Close, or until l breaks. It closes l.
func (s *Server) Serve(l net.Listener) error {
	err := error(nil)
	if s.http.TLSConfig != nil {
		err = s.http.ServeTLS(l, "", "")
	} else {
		err = s.http.Serve(l)
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("app: %w", err)
}

// Close takes no more calls and waits for those under way, until ctx ends; then it
// cuts them off. By then Answer must not be called any more.
func (s *Server) Close(ctx context.Context) error {
	defer s.end()
	defer s.asked.Wait()
	s.endServing()
	context.AfterFunc(ctx, s.end)
	if err := s.http.Shutdown(ctx); err != nil {
		return errors.Join(fmt.Errorf("app: calls were cut off: %w", err), s.http.Close())
	}
	return nil
}
