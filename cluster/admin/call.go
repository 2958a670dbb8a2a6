package admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/proto/support/nonnull"
)

// call holds the state of one request. Only the handler's goroutine uses it.
type call struct {
	s  *Server
	op *operation
	w  http.ResponseWriter
	r  *http.Request // the request's context expires after Config.Timeout unless op.long is set

	id               string // request ID, for logs
	actor            access.Actor
	detail           any    // request input for the audit log
	sentTo           string // node that the request was forwarded to
	usesIntermediary bool   // whether the request reaches that node through a third one
	wrote            bool   // whether the response has started, in which case it is too late to send an error
	auditBegun       bool   // whether the caller was authorized and the "begin" audit line was written
	result           *api.Outcome

	// For reads and commands, these fields are set before op.serve is called.
	view   *ring.View
	source api.Source
}

func (s *Server) newCall(o *operation, w http.ResponseWriter, r *http.Request) *call {
	c := &call{s: s, op: o, w: w, r: r, id: s.requestID(r)}
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set(headerRequest, c.id)
	h.Set(headerTime, strconv.FormatInt(s.deps.Now().UnixMilli(), 10))
	return c
}

// handle checks the caller and the request, and then executes the operation.
func (s *Server) handle(o *operation, w http.ResponseWriter, r *http.Request) {
	c := s.newCall(o, w, r)
	defer c.recover()
	stop := c.setDeadlines()
	defer stop()
	if err := c.admit(); err != nil {
		s.audit.recordRefusal(c, err)
		c.fail(err)
		return
	}
	if o.isWrite() && c.awaitsJoinAuth() {
		leave, err := c.enterJoin()
		if err != nil {
			c.fail(c.errorOf(err))
			return
		}
		defer leave()
	}
	if o.isWrite() && !c.awaitsJoinAuth() {
		if err := c.beginAudit(); err != nil {
			c.fail(err)
			return
		}
	}
	c.finish(c.runWhileAuthorized())
}

// awaitsJoinAuth reports whether the operation's handler is responsible for authenticating
// the caller. Such a handler verifies the join token and then calls beginAudit.
func (c *call) awaitsJoinAuth() bool {
	return c.op.role == access.None && c.actor.Role < access.Operator
}

// maxJoinBytes limits the size of the request body for operations that do not require a
// role. A typical join request is about 500 bytes long.
const maxJoinBytes = 64 << 10

// enterJoin reserves one of the limited slots for concurrent join requests. It reads the
// whole request body first, so that a stalled upload cannot occupy a slot.
func (c *call) enterJoin() (leave func(), err error) {
	body, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, maxJoinBytes))
	if err != nil {
		return nil, err
	}
	c.r.Body, c.r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return c.s.joins.enter()
}

// beginAudit writes the "begin" audit line unless it has already been written. The caller
// must not make any change until beginAudit succeeds.
func (c *call) beginAudit() *api.Error {
	if c.auditBegun {
		return nil
	}
	if err := c.s.audit.recordBegin(c); err != nil {
		return api.Errorf(api.ReasonAuditFailed, "%s cannot write to its audit file, so nothing was changed: %v; "+
			"free up disk space, or set admin.audit_file to a path on another disk and restart the node",
			c.s.cfg.NodeID, err)
	}
	c.auditBegun = true
	return nil
}

// setDeadlines limits the duration of the request, including the time to read its body.
func (c *call) setDeadlines() (stop func()) {
	control := http.NewResponseController(c.w)
	if c.op.long {
		_ = control.SetReadDeadline(time.Time{}) // test recorders do not support deadlines
		_ = control.SetWriteDeadline(time.Time{})
		// The previous write deadline may have expired while the stream was idle.
		return func() { _ = control.SetWriteDeadline(time.Now().Add(writeGrace)) }
	}
	end := time.Now().Add(c.s.cfg.Timeout + c.waitParam())
	_ = control.SetReadDeadline(end)
	_ = control.SetWriteDeadline(end.Add(writeGrace))
	ctx, cancel := context.WithDeadline(c.r.Context(), end)
	c.r = c.r.WithContext(ctx)
	return cancel
}

// writeGrace is the extra time allowed for writing the response to a request that has timed
// out. It is also the time allowed for finishing a long-running response.
const writeGrace = 5 * time.Second

// headerCallerRole tells an authorized caller its role, so that the console offers only permitted actions.
const headerCallerRole = "Hawser-Caller-Role"

// admit authenticates and authorizes the caller. It then validates the query, the deadline
// and the media type.
func (c *call) admit() *api.Error {
	err := c.s.checkOrigin(c.r, c.s.callers.Load().Open)
	if err != nil {
		return err
	}
	if c.actor, err = c.s.authorize(c.r, c.op.role); err != nil {
		return err
	}
	c.w.Header().Set(headerCallerRole, c.actor.Role.String())
	if err := c.op.checkQuery(c.r); err != nil {
		return err
	}
	return cmp.Or(c.checkDeadline(), c.checkMedia())
}

// authorize identifies the caller of r, and returns an error unless the caller has the given role.
func (s *Server) authorize(r *http.Request, role access.Role) (access.Actor, *api.Error) {
	actor, err := s.callers.Load().Identify(r, r.Header.Get(headerForwarded) != "", s.isMember)
	switch {
	case err != nil || actor.Role >= role:
		return actor, err
	case actor.Role == access.None:
		return actor, api.Errorf(api.ReasonUnauthorized,
			"this operation requires the %s role; send the header Authorization: Bearer <token>", role)
	}
	return actor, api.Errorf(api.ReasonForbidden, "%s has the %s role, but this operation requires the %s role",
		actor.Name, actor.Role, role)
}

// checkMedia verifies that the body has the media type that the operation accepts. The
// check also blocks cross-site HTML forms, which cannot send either of the accepted media
// types (Fetch §2.2.2).
func (c *call) checkMedia() *api.Error {
	if c.r.Method == http.MethodGet || c.r.ContentLength == 0 {
		return nil
	}
	want := "application/json"
	if c.op.inputMedia != "" {
		want = c.op.inputMedia
	}
	got, _, err := mime.ParseMediaType(c.r.Header.Get("Content-Type"))
	if err != nil || got != want {
		return api.Errorf(api.ReasonMediaType, "Content-Type is %q, but must be %s",
			access.Clip(c.r.Header.Get("Content-Type")), want)
	}
	return nil
}

// run executes the operation locally or forwards it to the leader.
func (c *call) run() (any, error) {
	limit := c.s.cfg.MaxBodyBytes
	if c.op.inputMedia != "" {
		limit = c.s.cfg.MaxRestoreBytes
	}
	if c.op.role == access.None {
		limit = min(limit, maxJoinBytes)
	}
	if !c.op.unlimited {
		c.r.Body = http.MaxBytesReader(c.w, c.r.Body, limit)
	}
	switch c.op.place {
	case onLeader:
		return c.onLeader()
	case reading:
		return c.serveRead()
	}
	return c.op.serve(c.s, c)
}

// finish completes the audit record and sends the response.
func (c *call) finish(value any, err error) {
	var fail *api.Error
	if err != nil {
		fail = c.errorOf(err)
	}
	switch {
	case !c.op.isWrite():
	case c.auditBegun || fail == nil: // the leader has already authorized any join request that this node forwarded
		c.s.audit.recordEnd(c, fail)
	default:
		c.s.audit.recordRefusal(c, fail)
	}
	switch {
	case c.wrote:
	case fail != nil:
		c.fail(fail)
	case value != nil:
		c.respond(value)
	}
}

// errorOf converts any error to an API error.
func (c *call) errorOf(err error) *api.Error {
	var known *api.Error
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &known):
		copied := *known
		return &copied
	case errors.As(err, &tooLarge):
		return api.Errorf(api.ReasonTooLarge, "request body exceeds the limit of %d bytes", tooLarge.Limit)
	}
	if known := c.groupError(err); known != nil {
		return known
	}
	c.s.log.Error("admin request failed", "request", c.id, "action", c.op.id, "err", err)
	return api.Errorf(api.ReasonInternal, "%v", err)
}

// respond sends value with status 200.
func (c *call) respond(value any) { c.write(http.StatusOK, value) }

// fail sends e to the caller as an error response.
func (c *call) fail(e *api.Error) {
	e.RequestID = c.id
	h := c.w.Header()
	if e.Temporary {
		h.Set("Retry-After", retryAfter)
	}
	if e.Code == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Bearer realm="hawser"`)
	}
	c.write(e.Code, api.Failure{Error: *e})
}

func (c *call) write(status int, value any) {
	body, err := json.Marshal(nonnull.Lists(value))
	if err != nil {
		// All response types must be encodable.
		panic(fmt.Sprintf("admin: %s: cannot encode response of type %T: %v", c.op.id, value, err))
	}
	h := c.w.Header()
	h.Set("Content-Type", "application/json")
	if status == http.StatusOK && c.source.ModifyIndex > 0 && h.Get("ETag") == "" {
		h.Set("ETag", `"`+strconv.FormatUint(c.source.ModifyIndex, 10)+`"`)
	}
	body = append(body, '\n')
	h.Set("Content-Length", strconv.Itoa(len(body)))
	c.wrote = true
	c.w.WriteHeader(status)
	_, _ = c.w.Write(body) // the caller may have disconnected
	// An upgrade closes the server when the request's context ends, which is before net/http would flush.
	_ = http.NewResponseController(c.w).Flush()
}

// recover turns a panic into a 500 response, so that a bug in one operation does not crash
// the node.
func (c *call) recover() {
	what := recover()
	if what == nil {
		return
	}
	if what == http.ErrAbortHandler {
		panic(what)
	}
	c.s.log.Error("admin request panicked",
		"request", c.id, "action", c.op.id, "err", what, "stack", string(debug.Stack()))
	if c.wrote {
		panic(http.ErrAbortHandler) // abort the connection because the response is incomplete
	}
	c.finish(nil,
		api.Errorf(api.ReasonInternal, "internal error; search the log of %s for request %s", c.s.cfg.NodeID, c.id))
}

// decode parses the JSON request body into the given value. An empty body leaves the value
// unchanged. Unknown fields are rejected, so that a misspelled field does not silently fall
// back to its default.
func (c *call) decode(into any) error {
	d := json.NewDecoder(c.r.Body)
	d.DisallowUnknownFields()
	err := d.Decode(into)
	if errors.Is(err, io.EOF) {
		err = nil
	} else if err == nil {
		if _, more := d.Token(); !errors.Is(more, io.EOF) {
			err = errors.New("unexpected data after the JSON value")
		}
	}
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) {
		return err
	}
	if err != nil {
		refusal := api.Errorf(api.ReasonBadRequest, "body: %s", strings.TrimPrefix(err.Error(), "json: "))
		if strings.HasPrefix(err.Error(), "json: unknown field ") { // encoding/json has no type for this error
			refusal.Unknown = api.UnknownOption
		}
		return refusal
	}
	c.detail = into
	return nil
}

// param returns the value of a query parameter, or "" if it is absent.
func (c *call) param(name string) string { return c.r.URL.Query().Get(name) }

// uintParam returns the value of an integer query parameter, or 0 if the parameter is absent.
// checkQuery has already validated the value.
func (c *call) uintParam(name string) uint64 {
	n, _ := strconv.ParseUint(c.param(name), 10, 64)
	return n
}

// dryRun reports whether the caller requested a dry run.
func (c *call) dryRun() bool {
	yes, _ := strconv.ParseBool(c.param("dry_run"))
	return yes
}

// ifMatch returns the modify_index in the If-Match header, which may have the form 17, "17"
// or W/"17". It returns 0, meaning no condition, if the header is absent or "*".
func (c *call) ifMatch() (uint64, error) {
	header := strings.TrimSpace(c.r.Header.Get("If-Match"))
	if header == "" || header == "*" {
		return 0, nil
	}
	index, err := strconv.ParseUint(strings.Trim(strings.TrimPrefix(header, "W/"), `"`), 10, 64)
	if err != nil || index == 0 {
		return 0, api.Errorf(api.ReasonBadRequest, "If-Match is %q, but must be a modify_index value such as 17",
			access.Clip(header))
	}
	return index, nil
}

// randomID returns n random bytes in hexadecimal.
func (s *Server) randomID(n int) string {
	raw := make([]byte, n)
	if _, err := io.ReadFull(s.deps.Random, raw); err != nil {
		panic(fmt.Sprintf("admin: cannot read random bytes: %v", err)) // crypto/rand never fails
	}
	return hex.EncodeToString(raw)
}
