package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/origin"
	"hawser/proto/support/channelrule"
	"hawser/proto/trace"
)

// Gateway translates the HTTP API of another product to this package's requests. The Server
// applies the same limits, timeout, metrics and failure reports to a gateway's calls as to its
// own. A Gateway is safe for concurrent use.
type Gateway interface {
	// Route returns the metric label for a request's method. The set of labels must be fixed. Route
	// returns false if the path does not belong to the gateway. The label of a method that does not
	// exist must end with "unknown".
	Route(r *http.Request) (method string, ok bool)
	// Authenticate returns the caller's key. It must not block or read the request's body, and it
	// may be called more than once for a request. The find function returns the application API's
	// key for a bearer token, or nil. A Key that the gateway creates needs a distinct Hash, because
	// the Hash identifies its share of the calls.
	Authenticate(r *http.Request, find func(bearer string) *Key) (*Key, error)
	// Serve handles an authenticated call. It either writes a response or returns an error.
	Serve(w http.ResponseWriter, r *http.Request, c *Call) error
	// WriteError writes the response to a call that was rejected or for which Serve returned an
	// error.
	WriteError(w http.ResponseWriter, r *http.Request, e *clientv1.Error)
}

// Internal is a Gateway that is not served on the client port.
type Internal struct{ Gateway }

// Call is an authenticated call to a Gateway. It is valid until Gateway.Serve returns.
type Call struct {
	Key  *Key
	Body []byte // at most MaxRequestBytes long

	server        callServer
	admitMessages func(tenant string, n int) error // may be nil
	ctx           context.Context
	status        *int // the code with which the call is counted
}

// callServer is the part of Server that a Call uses. With a *Server in its place, every package that
// mentions a Gateway would compile the Server's generic code again (go.dev/issue/56718).
type callServer interface {
	startRequest(ctx context.Context, q proto.Message) future
	recordItem(ctx context.Context, err error) *clientv1.Error
	recordFailure(c *caller, err error)
	findRule(tenant, channel string) (*channelrule.Rule, error)
}

// Context returns the context of the call, which carries its timeout and trace.
func (c *Call) Context() context.Context { return c.ctx }

// Start begins to execute a request from proto/app/v1 with the call's key. The returned function
// waits for the response. Publications that are started in order are published in order.
func (c *Call) Start(q proto.Message) (wait func() (proto.Message, error)) {
	result := c.server.startRequest(c.ctx, q)
	return func() (proto.Message, error) { return result(c.ctx) }
}

// Do executes a request from proto/app/v1 and waits for the response.
func (c *Call) Do(q proto.Message) (proto.Message, error) { return c.Start(q)() }

// RefreshPublicly is like Do, but other clients see all claims of the request. It is for a protocol
// that defines them as public.
func (c *Call) RefreshPublicly(q *appv1.RefreshRequest) error {
	_, err := c.server.startRequest(WithAttempt(c.ctx, Attempt{hasPublicClaims: true}), q)(c.ctx)
	return err
}

// Peek is like Do for a read whose result does not become part of the response, so the caller must not keep
// it. The read is not charged, and does not wait for the memory of responses.
func (c *Call) Peek(q proto.Message) (proto.Message, error) {
	c.caller().isPeeking = true
	defer func() { c.caller().isPeeking = false }()
	return c.Do(q)
}

// ReserveReads waits for the memory of a response that consists of about the given number of pages of history,
// members or channels. A call with several reads should use it before it starts any command, because
// only its first read can wait. The call must call finish after its last read, to return the excess.
func (c *Call) ReserveReads(pages int) (finish func(), err error) {
	reads := c.caller().reads
	return reads.shrink, reads.reserve(c.ctx, pages*responseCopies*pageBytes)
}

// AdmitMessages applies the tenant's rate limit to all n messages of the call at once. It is for a
// protocol that cannot report which messages were refused.
func (c *Call) AdmitMessages(n int) error {
	if c.admitMessages == nil || n == 0 {
		return nil
	}
	err := c.admitMessages(c.Key.Tenant, n)
	c.caller().admitted = err == nil
	return err
}

// Subscribe is like Do, but also sends data to those clients whose protocol can attach data to a
// server-side subscription.
func (c *Call) Subscribe(q *appv1.SubscribeRequest, data []byte) (*appv1.SubscribeResponse, error) {
	c.caller().subscribeData = data
	defer func() { c.caller().subscribeData = nil }()
	response, err := c.Do(q)
	subscribed, _ := response.(*appv1.SubscribeResponse)
	return subscribed, err
}

func (c *Call) caller() *caller { return c.ctx.Value(callerKey{}).(*caller) }

// UsePlainJSON makes the call treat data as the /v1/ paths do: on a text channel, data is a JSON
// string. By default, data is passed on unchanged.
func (c *Call) UsePlainJSON() { c.caller().plainJSON = true }

// RecordItem counts the failure of one item in a call that succeeds as a whole, and returns the
// item's status. It returns nil if err is nil.
func (c *Call) RecordItem(err error) *clientv1.Error { return c.server.recordItem(c.ctx, err) }

// RecordFailure counts the whole call as failed. It is for a Gateway that writes the response to a
// failed call itself instead of returning the error.
func (c *Call) RecordFailure(err error) {
	*c.status = int(statusOf(err).GetCode())
	c.server.recordFailure(c.caller(), err)
}

// Rule returns the rule of a channel in the tenant of the call's key.
func (c *Call) Rule(channel string) (*channelrule.Rule, error) {
	return c.server.findRule(c.Key.Tenant, channel)
}

func (s *Server) findRule(tenant, channel string) (*channelrule.Rule, error) {
	return s.access.Load().rule(tenant, channel)
}

// NewError returns an error that the caller of a Gateway receives with the given code and message.
func NewError(code uint32, message string) error { return newError(code, message) }

// NewMissingKeyError returns the error of Gateway.Authenticate for a request without any credentials.
func NewMissingKeyError(message string) error { return missingKeyError{newError(401, message)} }

type missingKeyError struct{ error }

// Unwrap returns the error that has the status.
func (e missingKeyError) Unwrap() error { return e.error }

// isStray reports whether a rejected request is ordinary noise on the public client port, rather than a call of a
// backend. Scanners try paths such as /api all the time.
func isStray(r *http.Request, err error) bool {
	_, lacksKey := err.(missingKeyError)
	return pooledConnection(r) == nil && (lacksKey || err == errFromBrowser)
}

// StatusOf returns the code and message of an error from a Call. It returns nil if err is nil.
func StatusOf(err error) *clientv1.Error { return statusOf(err) }

// FindKey returns the key for a bearer token, or nil if there is none. It runs in constant time.
func FindKey(keys []Key, bearer string) *Key { return findKey(keys, bearer) }

var (
	errFromBrowser = newError(403,
		"requests from browsers are not allowed, because a web page would expose the API key to its visitors; "+
			"call the API from your backend")
	errStopping    = newError(503, "this node is shutting down; send the call to another node")
	errBodyTooLong = newError(413, fmt.Sprintf("the request is longer than the limit of %d bytes", MaxRequestBytes))
)

// isViaGateway reports whether the call was made to a Gateway.
func isViaGateway(ctx context.Context) bool {
	c, _ := ctx.Value(callerKey{}).(*caller)
	return c != nil && c.viaGateway
}

// findGateway returns the gateway to which a request belongs, or nil.
func (a *Access) findGateway(r *http.Request) (g Gateway, method string) {
	for _, g := range a.Gateways {
		if method, ok := g.Route(r); ok {
			return g, method
		}
	}
	return nil, ""
}

func (s *Server) authenticateWith(g Gateway, r *http.Request) (*Key, error) {
	if origin.IsFromBrowser(r.Header.Get("Origin")) {
		return nil, errFromBrowser
	}
	var unknown string
	k, err := g.Authenticate(r, func(bearer string) *Key {
		k := s.lookUpKey(bearer)
		if k == nil {
			unknown = bearer
		}
		return k
	})
	if err != nil && unknown != "" && s.mayBeValid(unknown) {
		return nil, errKeysLoading
	}
	return k, err
}

// currentGatewayKey authenticates r with the current gateways. It returns nil if that fails.
func (s *Server) currentGatewayKey(r *http.Request) *Key {
	if g, _ := s.access.Load().findGateway(r); g != nil {
		if k, err := s.authenticateWith(g, r); err == nil {
			return k
		}
	}
	return nil
}

func isInternal(g Gateway) bool {
	_, ok := g.(Internal)
	return ok
}

// IsGatewayMethod reports whether the path of r is a method that a gateway has.
func (s *Server) IsGatewayMethod(r *http.Request) bool {
	g, method := s.access.Load().findGateway(r)
	return g != nil && !strings.HasSuffix(method, "unknown")
}

// IsGatewayCall reports whether ServeGateway would serve r and accept its credentials. It does not
// block or read the request's body.
func (s *Server) IsGatewayCall(r *http.Request) bool {
	g, _ := s.access.Load().findGateway(r)
	return g != nil && !isInternal(g) && s.currentGatewayKey(r) != nil
}

// ServeGateway serves a request on the client port if its path belongs to a gateway that is not
// Internal, and reports whether it did.
func (s *Server) ServeGateway(w http.ResponseWriter, r *http.Request) bool {
	return s.serveGateway(w, r, true)
}

func (s *Server) serveGateway(w http.ResponseWriter, r *http.Request, onClientPort bool) bool {
	access := s.access.Load()
	g, method := access.findGateway(r)
	if isHidden := onClientPort && isInternal(g); g == nil || isHidden {
		return false
	}
	began := time.Now()
	carrier := trace.Extract(r.Header.Values)
	from := &caller{method: method, viaGateway: true}
	code := http.StatusOK
	s.decideKeepAlive(w, r, began)
	from.source, _, _ = net.SplitHostPort(r.RemoteAddr)
	var err error
	defer func() {
		if !isStray(r, err) {
			s.recorder.AppCallCompleted(method, code, time.Since(began), carrier)
		}
	}()
	from.currentKey = func() *Key { return s.currentGatewayKey(r) }
	if from.key, err = s.authenticateWith(g, r); err == nil {
		err = s.runGatewayCall(withCaller(trace.With(r.Context(), carrier), from), w, r, g, from, &code)
	}
	if err == nil {
		return true
	}
	status := statusOf(err)
	code = int(status.GetCode())
	if !isStray(r, err) {
		s.recordFailure(from, err)
	}
	if code == http.StatusServiceUnavailable || code == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	if from.key == nil && r.ProtoMajor < 2 {
		w.Header().Set("Connection", "close")
	}
	if pooledConnection(r) == nil {
		g.WriteError(w, r, status)
	} else {
		s.serveWithoutSlot(w, r, func() { g.WriteError(w, r, status) })
	}
	return true
}

// runGatewayCall takes a call slot for an authenticated request, reads its body and serves it.
func (s *Server) runGatewayCall(
	ctx context.Context,
	w http.ResponseWriter,
	r *http.Request,
	g Gateway,
	from *caller,
	status *int,
) error {
	k := from.key
	if r.ContentLength > MaxRequestBytes {
		return errBodyTooLong
	}
	if err := s.checkTenant(k.Tenant); err != nil {
		return err
	}
	slot, err := s.slots.acquire(k)
	if err != nil {
		return err
	}
	defer slot.release()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if conn := pooledConnection(r); conn != nil {
		s.conns.authenticate(conn)
		defer s.conns.beginCall(conn)()
	} else {
		s.outsideRequests.Add(1)
		defer s.outsideRequests.Add(-1)
	}
	claim := s.memory.newClaim(from)
	defer claim.release()
	body, err := readGatewayBody(ctx, r, claim)
	if err != nil {
		return err
	}
	if s.currentGatewayKey(r) == nil { // the body may have taken a long time
		return errRevoked
	}
	if pooledConnection(r) == nil { // s.http does not know about this call
		if !s.outsideCalls.begin() {
			return errStopping
		}
		defer s.outsideCalls.running.Done()
		defer context.AfterFunc(s.callCtx, cancel)()
	}
	return g.Serve(w, r, &Call{Key: k, Body: body, server: s, admitMessages: s.admitMessages, ctx: ctx, status: status})
}

// readGatewayBody returns the body of r as soon as there is enough memory to run the call.
func readGatewayBody(ctx context.Context, r *http.Request, claim *memoryClaim) ([]byte, error) {
	blocks, size, err := bufferBody(r.Body, MaxRequestBytes, claim)
	if _, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
		return nil, errBodyTooLong
	}
	switch {
	case err == errNoMemory:
		return nil, err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return nil, newError(408, "the request body did not arrive in time")
	case err != nil:
		return nil, newError(400, "the request body is incomplete")
	}
	if err := claim.awaitTurn(ctx, size); err != nil {
		return nil, err
	}
	return bytes.Join(blocks, nil), nil
}

// pooledConnection returns the connection that carried r, or nil if r arrived on another server.
func pooledConnection(r *http.Request) *connection {
	c, _ := r.Context().Value(connectionKey{}).(*connection)
	return c
}

// callGroup lets Close wait for calls that may begin at any time.
type callGroup struct {
	mu      sync.Mutex
	closed  bool // guarded by mu
	running sync.WaitGroup
}

// begin adds a call to the group. It returns false if the group is closed.
func (g *callGroup) begin() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.closed {
		g.running.Add(1)
	}
	return !g.closed
}

// close rejects further calls and waits for the calls in progress.
func (g *callGroup) close() {
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.running.Wait()
}
