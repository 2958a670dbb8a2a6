package route

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"hawser/actors/ports"
	"hawser/proto/names"
)

var _ ports.Router = (*Table)(nil)

// Recorder records metrics for routed calls. Package edge/observe/metrics implements it.
type Recorder interface {
	// RouteCompleted records a completed gRPC call. The code parameter is the error code
	// that the client received, or 0 on success.
	RouteCompleted(code uint32, took time.Duration, trace string)
}

// Deps holds the dependencies of a Table.
type Deps struct {
	Recorder Recorder
	// Rejected is called for each call that exceeds a limit. It may be nil.
	Rejected func(Limit)
	// Condition returns a function that is called with the result of each health check of
	// the named backend. The result is nil if the backend is healthy. See also IsPermanent.
	Condition func(backend string) (report func(error))
	// Request sends a request to a NATS subject. It must not block, and must call done
	// exactly once.
	Request func(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error))
	// Fallback is called for each authorized call whose method does not match a route. It
	// reports whether it will handle the call. Fallback must not block, and it may be nil.
	Fallback func(ports.Call) bool
}

// Table routes client RPCs to services. It is safe for concurrent use.
type Table struct {
	// Immutable after New.
	deps   Deps
	ctx    context.Context // canceled by Close
	cancel context.CancelCauseFunc

	authenticates atomic.Bool    // true if any route authenticates connections; written under mu
	work          sync.WaitGroup // running goroutines; incremented only under mu and before ctx is canceled

	// Guarded by mu.
	mu       sync.Mutex
	routes   []*entry
	calls    map[any][]*call // calls in progress, by connection
	accepted map[any]bool    // connections that a service has authenticated without returning a user ID
	backends map[backendKey]*backend
}

// backendKey holds the settings that routes must have in common to share a backend.
type backendKey struct{ origin, descriptors, token string }

// entry is a Route together with its runtime state.
type entry struct {
	Route
	target
	backend *backend // nil if the route forwards calls to NATS
	limiter *Limiter
}

// New returns a Table and starts monitoring its backends.
func New(routes []Route, deps Deps) (*Table, error) {
	t := &Table{deps: deps, calls: make(map[any][]*call), accepted: make(map[any]bool)}
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	if err := t.Reload(routes); err != nil {
		t.cancel(err)
		return nil, err
	}
	return t, nil
}

// Close cancels the calls in progress, waits for the Table's goroutines, and rejects any
// later calls.
func (t *Table) Close() {
	t.mu.Lock()
	t.cancel(errStopping)
	t.mu.Unlock()
	t.work.Wait()
}

// Unusable returns an error for each backend that cannot serve calls because it lacks a
// healthy address or a usable schema.
func (t *Table) Unusable() []error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []error
	var seen []*backend
	for _, e := range t.routes {
		if e.backend == nil || slices.Contains(seen, e.backend) {
			continue
		}
		seen = append(seen, e.backend)
		if err := e.backend.unusable.Load(); err != nil && *err != nil {
			all = append(all, fmt.Errorf("gRPC backend %s is unusable: %w", e.address(), *err))
		}
	}
	return all
}

// Call implements ports.Router.
func (t *Table) Call(c ports.Call) bool {
	running, err := t.beginCall(c)
	switch {
	case err != nil:
		c.Respond(ports.Response{Err: err})
		return true
	case running == nil:
		return t.deps.Fallback != nil && t.deps.Fallback(c)
	}
	if err := running.route.limiter.Acquire(running.caller()); err != nil {
		t.endCall(running, ports.Response{Err: err})
		return true
	}
	finish := func(last ports.Response) {
		running.route.limiter.Release(running.caller())
		t.endCall(running, last)
	}
	if running.route.backend != nil {
		go func() { finish(running.run()) }() // endCall calls t.work.Done
		return true
	}
	t.deps.Request(running.route.subjectFor(c.Method), c.Tenant, c.User, c.Session, c.Path, c.Trace, c.Data, func(data []byte, err error) {
		if err != nil {
			finish(running.fail(err))
			return
		}
		finish(running.succeed(data, nil))
	})
	return true
}

// beginCall authorizes and registers a call. It returns nil, nil if the method does not
// match a route.
func (t *Table) beginCall(c ports.Call) (*call, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var e *entry
	if i := slices.IndexFunc(t.routes, func(e *entry) bool { return names.Match(e.RPC, c.Method) }); i >= 0 {
		e = t.routes[i]
	}
	if err := t.authorize(c, e); err != nil || e == nil {
		return nil, err
	}
	if t.ctx.Err() != nil {
		return nil, errStopping
	}
	if e.backend != nil {
		e.backend.users++
		t.work.Add(1)
	}
	running := newCall(t.ctx, c, e)
	t.calls[c.Conn] = append(t.calls[c.Conn], running)
	return running, nil
}

// endCall unregisters a call and sends its final response.
func (t *Table) endCall(c *call, last ports.Response) {
	t.mu.Lock()
	if last.Authenticated && c.User == "" && last.User == "" && c.ctx.Err() == nil { // if ctx is canceled, the connection may already have been removed
		t.accepted[c.Conn] = true
	}
	c.cancel(nil)
	rest := slices.DeleteFunc(t.calls[c.Conn], func(other *call) bool { return other == c })
	if t.calls[c.Conn] = rest; len(rest) == 0 {
		delete(t.calls, c.Conn)
	}
	b := c.route.backend
	if b != nil {
		t.release(b)
	}
	t.mu.Unlock()
	if b != nil {
		defer t.work.Done()
		var code uint32
		if status, failed := errors.AsType[ports.StatusError](last.Err); failed {
			code, _, _ = status.Status()
		}
		t.deps.Recorder.RouteCompleted(code, time.Since(c.began), c.Trace)
	}
	c.Respond(last)
}

// release drops a reference to a backend, and stops the backend if that was the last
// reference. The caller must hold t.mu.
func (t *Table) release(b *backend) {
	if b.users--; b.users == 0 {
		b.stop()
	}
}

// ControlStream implements ports.Router.
func (t *Table) ControlStream(conn any, id uint32, messages int, end bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.calls[conn] {
		if c.ID == id && c.Stream > 0 && c.route.backend != nil {
			c.applyFlowControl(messages, end)
			return
		}
	}
}

// EndStreams implements ports.Router.
func (t *Table) EndStreams(conn any, why error) (ids []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.calls[conn] {
		c.endStream(why) // also ends a call whose method is not yet known to be streaming
		if c.streaming.Load() {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// Leave implements ports.Router.
func (t *Table) Leave(conn any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.accepted, conn)
	for _, c := range t.calls[conn] {
		c.cancel(errEnded)
	}
}

// methodName returns the gRPC method name for a client's RPC.
func (e *entry) methodName(rpc string) protoreflect.Name {
	if e.method != "" {
		return e.method
	}
	return protoreflect.Name(lastPart(rpc))
}

// subjectFor returns the NATS subject for a client's RPC.
func (e *entry) subjectFor(rpc string) string {
	if prefix, ok := strings.CutSuffix(e.Subject, "*"); ok {
		return prefix + lastPart(rpc)
	}
	return e.Subject
}

// lastPart returns the part of an RPC name after the last dot.
func lastPart(rpc string) string { return rpc[strings.LastIndexByte(rpc, '.')+1:] }
