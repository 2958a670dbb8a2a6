package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
	"hawser/proto/origin"
	"hawser/proto/support/pathprefix"
	"hawser/proto/support/spell"
	"hawser/proto/trace"
)

// unknownMethod is the metric label for requests to a method that does not exist.
const unknownMethod = "unknown"

// shortWriteTimeout is the write timeout for health updates. It also applies to responses
// to requests that do not count toward MaxCalls.
const shortWriteTimeout = 5 * time.Second

// route describes the handler for one URL path.
type route struct {
	// The API method, as in /v1/NAME; empty for health checks and reflection, which do not require an API key.
	method    string
	streaming bool
	handler   http.Handler
}

// exchange holds the state of one HTTP call and wraps its ResponseWriter.
type exchange struct {
	http.ResponseWriter
	caller
	encodings []encoding // possible encodings of the request, most likely first
	slot      *callSlot
	claim     *memoryClaim // nil for a simple publish request, which is small
	received  bool         // whether the request was read completely
	status    int          // hawser's status code, even if the HTTP status is 200, as in gRPC
}

type exchangeKey struct{}

// WriteHeader sends hawser's status code, which is more specific than the status that the
// Connect protocol would choose.
func (x *exchange) WriteHeader(status int) {
	switch {
	case x.status == 0 && !x.received && status != http.StatusOK:
		x.status = readFailureStatus(status)
		status = x.status
	case x.status == 0:
		x.status = status
	case status >= 400:
		status = x.status
	}
	x.ResponseWriter.WriteHeader(status)
}

// Unwrap gives http.ResponseController access to the underlying ResponseWriter.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// readFailureStatus translates the status that package connect sends for an unreadable
// request. Such a failure is not a server error, so the result is always below 500.
func readFailureStatus(status int) int {
	switch status {
	case http.StatusTooManyRequests:
		return http.StatusRequestEntityTooLarge
	case http.StatusNotImplemented: // unknown Content-Encoding
		return http.StatusUnsupportedMediaType
	case http.StatusGatewayTimeout:
		return http.StatusRequestTimeout
	}
	return http.StatusBadRequest
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began, conn := time.Now(), connectionOf(r.Context())
	s.decideKeepAlive(w, r, began)
	target, known := s.routes[r.URL.Path]
	if !known && s.findPrefix(r) == "" && s.serveGateway(w, r, false) {
		return
	}
	x := &exchange{ResponseWriter: w}
	x.source, _, _ = net.SplitHostPort(r.RemoteAddr)
	typeErr := normalizeContentType(r, target.streaming)
	switch {
	case r.URL.Path == shortPath+"openapi.json":
		s.serveWithoutSlot(w, r, func() { serveDocument(w, r) })
		return
	case r.URL.Path == shortPath+AppendMethod:
		s.serveAppend(x, r, readTrace(r.Header))
		return
	case known && target.method == "":
		s.serveWithoutSlot(w, r, func() { s.serveStandardService(x, r, target, typeErr) })
		return
	}
	x.method = target.method
	if !known {
		x.method = unknownMethod
	}
	carrier := readTrace(r.Header)
	defer func() {
		s.recorder.AppCallCompleted(x.method, max(x.status, http.StatusOK), time.Since(began), carrier)
	}()
	if !known {
		x.status = http.StatusNotFound
		s.serveWithoutSlot(w, r, func() { s.rejectUnknownMethod(x, r) })
		return
	}
	if err := s.admit(x, r, typeErr); err != nil {
		x.status = int(statusOf(err).GetCode())
		s.recordFailure(&x.caller, err)
		s.serveWithoutSlot(w, r, func() { s.reject(x, r, err) })
		return
	}
	defer x.slot.release()
	defer s.conns.beginCall(conn)()
	x.encodings = encodingsOf(r)
	ctx := withCaller(trace.With(r.Context(), carrier), &x.caller)
	if isSimplePublish(r) {
		x.expired = s.timeouts.start(began)
		if served := s.servePublish(ctx, x, r); served {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	r = r.WithContext(context.WithValue(ctx, exchangeKey{}, x))
	x.claim = s.memory.newClaim(&x.caller)
	defer x.claim.release()
	if err := admitBody(ctx, r, x.claim); err != nil {
		s.recordFailure(&x.caller, err)
		s.reject(x, r, err)
		return
	}
	target.handler.ServeHTTP(x, r)
	if !x.received && x.status <= http.StatusOK { // gRPC reports the failure in a trailer
		x.status = http.StatusBadRequest
	}
}

// readTrace returns the encoded trace context of a request, or "" if it has none.
func readTrace(h http.Header) string {
	if h["Traceparent"] == nil { // Header.Values would allocate the canonical name for every request
		return ""
	}
	return trace.Extract(h.Values)
}

// serveWithoutSlot runs the respond callback for a request that does not count toward
// MaxCalls, such as a health check. If too many such requests are in progress, it resets
// the HTTP/2 stream instead.
func (s *Server) serveWithoutSlot(w http.ResponseWriter, r *http.Request, respond func()) {
	end, allowed := s.conns.beginStream(connectionOf(r.Context()))
	if !allowed {
		s.recorder.AppCallRejected(RejectedStreamLimit)
		panic(http.ErrAbortHandler)
	}
	defer end()
	respond()
	if r.ProtoMajor == 2 {
		// The write blocks if the peer is not reading. Flush now, so that a blocked request
		// still counts toward the limit on HTTP/2 streams.
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Now().Add(shortWriteTimeout)) // always supported on HTTP/2
		_ = control.Flush()                                             // fails if the peer has disconnected
	}
}

// serveStandardService serves a gRPC health or reflection request.
func (s *Server) serveStandardService(x *exchange, r *http.Request, target route, typeErr error) {
	if err := checkRequest(x, r, typeErr); err != nil {
		s.reject(x, r, err)
		return
	}
	if target.streaming && r.ProtoMajor < 2 {
		s.reject(x, r, newError(400, "streaming methods require HTTP/2"))
		return
	}
	target.handler.ServeHTTP(x.ResponseWriter, r)
}

// findPrefix returns the prefix without which the path of r would be a method, or "" if there is none.
func (s *Server) findPrefix(r *http.Request) (prefix string) {
	isMethod := func(r *http.Request) bool {
		_, known := s.routes[r.URL.Path]
		return known || r.URL.Path == shortPath+AppendMethod || s.IsGatewayMethod(r)
	}
	if !isMethod(r) {
		prefix, _ = pathprefix.Find(r, isMethod)
	}
	return prefix
}

// rejectUnknownMethod responds to a request for a nonexistent method. It does not require
// an API key, because the schema is public. gRPC and Connect clients receive the
// "unimplemented" code, as those protocols require.
func (s *Server) rejectUnknownMethod(x *exchange, r *http.Request) {
	name, short := strings.CutPrefix(r.URL.Path, shortPath)
	code := connect.CodeNotFound
	isRPC := isRPCClient(r) || strings.HasPrefix(r.URL.Path, longPath)
	if !short && isRPC {
		code = connect.CodeUnimplemented
	}
	text := fmt.Sprintf("unknown method %q; see /v1/openapi.json%s",
		names.Clip(r.URL.Path), didYouMean(names.Clip(name), append(Methods(), AppendMethod)))
	if prefix := s.findPrefix(r); prefix != "" {
		text = pathprefix.Explain(prefix)
	} else if advice := s.refusals.RecordWrongPort(time.Now(), r, "applications.listen"); advice != "" {
		text = advice
	}
	_ = s.errors.Write(x, r, connect.NewError(code, errors.New(text))) // fails if the caller has disconnected
}

// reject sends err as the response, using the protocol of the request.
func (s *Server) reject(x *exchange, r *http.Request, err error) {
	e := statusOf(err)
	x.status = int(e.GetCode())
	if x.status == http.StatusUnauthorized {
		x.Header().Set("WWW-Authenticate", "Bearer")
		if r.ProtoMajor < 2 { // a proxy may send calls with other keys over the same HTTP/2 connection
			x.Header().Set("Connection", "close")
		}
	}
	_ = s.errors.Write(x, r, wireError(e)) // fails if the caller has disconnected
}

// admit checks the headers of an API call. On success, it stores the caller's API key in
// x.key and reserves a concurrency slot in x.slot.
func (s *Server) admit(x *exchange, r *http.Request, typeErr error) (err error) {
	if err := s.authenticate(x, r); err != nil {
		return err
	}
	if err := checkRequest(x, r, typeErr); err != nil {
		return err
	}
	x.slot, err = s.slots.acquire(x.key)
	return err
}

// authenticate checks the caller's API key and stores it in x.key.
func (s *Server) authenticate(x *exchange, r *http.Request) error {
	if origin.IsFromBrowser(r.Header.Get("Origin")) {
		return errFromBrowser
	}
	scheme, bearer, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return newError(401, "missing API key; send the header \"Authorization: Bearer KEY\" (to create a key, "+
			"run \"hawser token app\")")
	}
	bearer = strings.TrimSpace(bearer)
	x.key = s.lookUpKey(bearer)
	if x.key == nil {
		if s.mayBeValid(bearer) {
			return errKeysLoading
		}
		return unknownKeyError(bearer)
	}
	x.currentKey = func() *Key { return s.findByHash(x.key.Hash) }
	s.conns.authenticate(connectionOf(r.Context()))
	return nil
}

// checkRequest checks the HTTP method and the Content-Length. If both are valid, it returns
// typeErr.
func checkRequest(w http.ResponseWriter, r *http.Request, typeErr error) error {
	switch {
	case r.Method != http.MethodPost:
		w.Header().Set("Allow", http.MethodPost)
		return newError(405, "method not allowed; use POST")
	case r.ContentLength > MaxRequestBytes:
		return newError(413,
			fmt.Sprintf("the request is %d bytes long; the limit is %d bytes", r.ContentLength, MaxRequestBytes))
	}
	return typeErr
}

func didYouMean(word string, known []string) string {
	if near := spell.Nearest(word, known); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}

// serveCall is the handler that package connect invokes for every API method.
func (s *Server) serveCall(ctx context.Context, request *payload) (*payload, error) {
	x := ctx.Value(exchangeKey{}).(*exchange)
	x.received = true
	x.claim.shrink(len(request.raw))
	response, err := s.execute(ctx, x, request.raw)
	x.reads.shrink()
	if err != nil {
		e := statusOf(err)
		x.status = int(e.GetCode())
		s.recordFailure(&x.caller, err)
		return nil, wireError(e)
	}
	return response, nil
}

// execute decodes and executes a request. The response uses the same encoding as the
// request.
func (s *Server) execute(ctx context.Context, x *exchange, raw []byte) (*payload, error) {
	q := s.requests[x.method].New().Interface()
	used, err := decodeRequest(raw, q, x.encodings)
	if err != nil {
		return nil, err
	}
	x.plainJSON = used == plainJSON
	if x.key.Tenant == AnyTenant {
		if err := x.slot.assignTenant(requestedTenant(q)); err != nil {
			return nil, err
		}
	}
	done, err := s.startRequest(ctx, q)(ctx)
	return &payload{message: done, encoding: used}, explainAbort(ctx, err)
}

// requestedTenant returns the tenant specified in a request. For a batch, it returns the
// tenant of the first command.
func requestedTenant(q proto.Message) string {
	if batch, ok := q.(*appv1.BatchRequest); ok && len(batch.GetCommands()) > 0 {
		q = requestOf(batch.GetCommands()[0])
	}
	if named, ok := q.(interface{ GetTenant() string }); ok {
		return named.GetTenant()
	}
	return ""
}
