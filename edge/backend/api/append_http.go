package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/statemap"
)

// AppendMethod is the name of the method whose request body is a stream of text. It is not in
// the schema, and is available only as /v1/append.
const AppendMethod = "append"

const (
	// appendsPerCall is the limit on append requests in progress, as a multiple of MaxCalls. The
	// requests have their own slots, because they last minutes. Together with the other calls,
	// they must not fill a connection pool (see connectionsPerCall).
	appendsPerCall = 2
	// renewalsPerLease is the minimum number of appends within the lease of a key.
	renewalsPerLease = 4
	// readBytes is the size of the buffer for reading the body of an append request.
	readBytes = 4 << 10
	// lingerTime is how long the server discards an HTTP/1 request body after an early response.
	// Closing a socket with unread data resets the connection, which can destroy the response.
	lingerTime = 500 * time.Millisecond
)

var errTooManyAppends = newError(503, "too many append requests are in progress on this node, or for this API key or tenant (the limit is twice applications.max_calls); retry, or send the request to another node")

// appendParameters lists the query parameters of an append request.
var appendParameters = []string{"tenant", "channel", "key", "offset", "cancellable", "ttl_ms", "end"}

// appendRequest holds the parameters of an append request.
type appendRequest struct {
	tenant, channel, key string
	offset, ttlMs        uint64
	cancellable          bool
	end                  bool // end the key as done at the end of the body

	renewInterval time.Duration // maximum time between two appends; depends on the channel's rule
}

// appendResponse is the JSON body of the response to an append request.
type appendResponse struct {
	Code     string          `json:"code,omitempty"`
	Message  string          `json:"message,omitempty"`
	Length   *uint64         `json:"length,omitempty"`
	Position *appendPosition `json:"position,omitempty"`
}

type appendPosition struct {
	Incarnation string `json:"incarnation"`
	Seq         uint64 `json:"seq"`
}

// Appends returns the number of append requests in progress.
func (s *Server) Appends() int {
	s.appendSlots.mu.Lock()
	defer s.appendSlots.mu.Unlock()
	return s.appendSlots.held.Used()
}

// serveAppend serves /v1/append. The duration that it records excludes the time during which the
// body was arriving, because the caller controls that time.
func (s *Server) serveAppend(x *exchange, r *http.Request, carrier string) {
	x.method = AppendMethod
	began, control := time.Now(), http.NewResponseController(x.ResponseWriter)
	defer func() { s.recorder.AppCallCompleted(x.method, x.status, time.Since(began), carrier) }()
	_ = control.EnableFullDuplex() // otherwise an HTTP/1 response would wait for the body
	q, err := s.admitAppend(x, r)
	if err != nil {
		x.status = int(statusOf(err).GetCode()) // serveWithoutSlot may reset the stream instead of responding
		s.serveWithoutSlot(x.ResponseWriter, r, func() { s.respondToAppend(x, r, appendResponse{}, err) })
		return
	}
	defer x.slot.release()
	defer s.conns.beginCall(connectionOf(r.Context()))()
	// The appender limits the time for which the body may be silent.
	_, _ = control.SetReadDeadline(time.Time{}), control.SetWriteDeadline(time.Time{})

	chunks := make(chan chunk)
	go readChunks(r.Body, chunks)
	a := newAppender(s, &x.caller, q, chunks)
	err = a.run(s.callCtx)
	began = cmp.Or(a.bodyEnded, time.Now())
	response := appendResponse{Length: a.storedLength(s.callCtx, err)}
	if err == nil {
		response.Position = &appendPosition{a.position.GetIncarnation(), a.position.GetSeq()}
	}
	x.received = a.bodyErr == errBodyComplete
	s.respondToAppend(x, r, response, err)
	if !x.received && r.ProtoMajor == 2 {
		_ = r.Body.Close() // interrupts readChunks
	}
	for range chunks { // wait for readChunks, which the read deadline interrupts
	}
}

// admitAppend checks an append request. On success, it has reserved a slot in x.slot.
func (s *Server) admitAppend(x *exchange, r *http.Request) (q appendRequest, err error) {
	if err := s.authenticate(x, r); err != nil {
		return q, err
	}
	switch encoding := r.Header.Get("Content-Encoding"); {
	case r.Method != http.MethodPost:
		x.Header().Set("Allow", http.MethodPost)
		return q, newError(405, "method not allowed; use POST")
	case encoding != "" && encoding != "identity":
		return q, newError(415, "the body of an append request must not be compressed")
	}
	if err := x.key.checkScope(ScopePublish); err != nil {
		return q, err
	}
	if q, err = parseAppend(r.URL.RawQuery); err != nil {
		return q, err
	}
	if q.tenant, err = s.admitTenant(x.key, q.tenant); err != nil {
		return q, err
	}
	rule, err := s.stateRule(q.tenant, q.channel)
	if err := cmp.Or(err, statemap.Validate(q.update(q.offset, ""))); err != nil {
		return q, err
	}
	q.renewInterval = rule.StateLease / renewalsPerLease
	if x.slot, err = s.appendSlots.acquire(&Key{Hash: x.key.Hash, Tenant: q.tenant}); err != nil {
		return q, errTooManyAppends
	}
	return q, nil
}

func parseAppend(rawQuery string) (q appendRequest, err error) {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return q, newError(400, "the query string is malformed; percent-encode the values of the parameters")
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if !slices.Contains(appendParameters, name) {
			return q, newError(400, fmt.Sprintf("unknown parameter %q%s", names.Clip(name), didYouMean(names.Clip(name), appendParameters)))
		}
		if len(query[name]) > 1 {
			return q, newError(400, fmt.Sprintf("the parameter %q is repeated", name))
		}
	}
	number := func(name string) uint64 {
		n, bad := strconv.ParseUint(cmp.Or(query.Get(name), "0"), 10, 63)
		if bad != nil {
			err = newError(400, fmt.Sprintf("the parameter %q must be a non-negative integer", name))
		}
		return n
	}
	flag := func(name, otherwise string) bool {
		on, bad := strconv.ParseBool(cmp.Or(query.Get(name), otherwise))
		if bad != nil {
			err = newError(400, fmt.Sprintf("the parameter %q must be true or false", name))
		}
		return on
	}
	q = appendRequest{tenant: query.Get("tenant"), channel: query.Get("channel"), key: query.Get("key"),
		offset: number("offset"), ttlMs: number("ttl_ms"), cancellable: flag("cancellable", "false"), end: flag("end", "true")}
	return q, err
}

// update returns the update that appends text at the given offset.
func (q appendRequest) update(offset uint64, text string) *clientv1.Update {
	return &clientv1.Update{Channel: q.channel, Ops: []*clientv1.Operation{
		{Op: statemap.OpAppend, Key: q.key, Text: text, Offset: &offset, Cancellable: q.cancellable, TtlMs: q.ttlMs}}}
}

// respondToAppend sends the response immediately, even if the body has not ended.
func (s *Server) respondToAppend(x *exchange, r *http.Request, response appendResponse, err error) {
	header, control := x.Header(), http.NewResponseController(x.ResponseWriter)
	x.status = http.StatusOK
	if err != nil {
		e := statusOf(err)
		s.recordFailure(&x.caller, err)
		wire := wireError(e)
		maps.Copy(header, wire.Meta())
		x.status, response.Code, response.Message = int(e.GetCode()), wire.Code().String(), e.GetMessage()
	}
	if x.status == http.StatusUnauthorized {
		header.Set("WWW-Authenticate", "Bearer")
	}
	if !x.received && r.ProtoMajor < 2 {
		header.Set("Connection", "close")
		_ = control.SetReadDeadline(time.Now().Add(lingerTime)) // fails if the connection is closed
	}
	body, _ := json.Marshal(response) // cannot fail for strings and numbers
	header.Set("Content-Type", "application/json")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	// These calls fail if the caller has disconnected.
	_ = control.SetWriteDeadline(time.Now().Add(shortWriteTimeout))
	x.ResponseWriter.WriteHeader(x.status)
	_, _ = x.ResponseWriter.Write(body)
	_ = control.Flush()
}

// storedLength returns the length of the key's text after the appender has stopped with the
// given error. It returns nil if the length is unknown. If the store cannot be read, the result
// is the length that it has confirmed, from which a retry is equally safe.
func (a *appender) storedLength(ctx context.Context, err error) *uint64 {
	if (err != nil || !a.end) && !a.refused {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if length, err := a.readLength(ctx); err == nil {
			return &length
		}
	}
	if a.position == nil {
		return nil
	}
	return &a.confirmed
}
