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

// Recorder counts calls; edge/observe/metrics implements it.
type Recorder interface {
	// Routed counts a gRPC call that has ended. code is the error that the client got, or 0.
	Routed(code uint32, took time.Duration, trace string)
}

// Deps are the dependencies of a Table.
type Deps struct {
	Recorder Recorder
	// Rejected counts a call that exceeded a limit. It may be nil.
	Rejected func(Limit)
	// Condition returns the function that receives the result of each check of a backend,
	// which is nil if the backend works. See IsPermanent.
	Condition func(backend string) (report func(error))
	// Request sends a request to a NATS subject. It calls done once, and does not block.
	Request func(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error))
	// Fallback is offered each permitted call whose method has no route, and reports whether
	// it handles the call. It must not block. It may be nil.
	Fallback func(ports.Call) bool
}

// Table routes rpc to services. It is safe for concurrent use.
type Table struct {
	// Immutable after New.
	deps   Deps
	ctx    context.Context // ends with Close
	cancel context.CancelCauseFunc

	authenticates atomic.Bool    // a route does; written under mu
	work          sync.WaitGroup // goroutines; added to under mu, while ctx has not ended

	// Guarded by mu.
	mu       sync.Mutex
	routes   []*entry
	calls    map[any][]*call // in progress, by connection
	accepted map[any]bool    // connections that a service has accepted without naming a user
	backends map[backendKey]*backend
}

// backendKey is the settings that the routes of one backend have in common.
type backendKey struct{ origin, descriptors, token string }

// entry is a Route in use.
type entry struct {
	Route
	target
	backend *backend // nil for NATS
	limiter *Limiter
}

// New returns a Table and starts to monitor its backends.
func New(routes []Route, deps Deps) (*Table, error) {
	t := &Table{deps: deps, calls: make(map[any][]*call), accepted: make(map[any]bool)}
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	if err := t.Reload(routes); err != nil {
		t.cancel(err)
		return nil, err
	}
	return t, nil
}

// Close ends the calls in progress and rejects later calls.
func (t *Table) Close() {
	t.mu.Lock()
	t.cancel(errStopping)
	t.mu.Unlock()
	t.work.Wait()
}

// Unusable returns an error for each backend whose calls fail because it has no healthy
// address or no usable schema.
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

// Call implements actors.Router.
func (t *Table) Call(c ports.Call) bool {
	running, err := t.begin(c)
	switch {
	case err != nil:
		c.Answer(ports.Answer{Err: err})
		return true
	case running == nil:
		return t.deps.Fallback != nil && t.deps.Fallback(c)
	}
	if err := running.route.limiter.Acquire(running.caller()); err != nil {
		t.end(running, ports.Answer{Err: err})
		return true
	}
	finish := func(last ports.Answer) {
		running.route.limiter.Release(running.caller())
		t.end(running, last)
	}
	if running.route.backend != nil {
		go func() { finish(running.run()) }() // end calls t.work.Done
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

// begin registers a call. It returns nil if the method has no route.
func (t *Table) begin(c ports.Call) (*call, error) {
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

// end removes a call and sends its last response.
func (t *Table) end(c *call, last ports.Answer) {
	t.mu.Lock()
	if last.Authenticated && c.User == "" && last.User == "" && c.ctx.Err() == nil { // otherwise Leave may have been called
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
		t.deps.Recorder.Routed(code, time.Since(c.began), c.Trace)
	}
	c.Answer(last)
}

// release stops a backend after its last use. It requires that t.mu is held.
func (t *Table) release(b *backend) {
	if b.users--; b.users == 0 {
		b.stop()
	}
}

// Steer implements actors.Router.
func (t *Table) Steer(conn any, id uint32, messages int, end bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.calls[conn] {
		if c.ID == id && c.Stream > 0 && c.route.backend != nil {
			c.steer(messages, end)
			return
		}
	}
}

// EndStreams implements actors.Router.
func (t *Table) EndStreams(conn any, why error) (ids []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.calls[conn] {
		c.endStream(why) // also ends a call that has yet to find out that its method streams
		if c.streaming.Load() {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// Leave implements actors.Router.
func (t *Table) Leave(conn any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.accepted, conn)
	for _, c := range t.calls[conn] {
		c.cancel(errEnded)
	}
}

// methodName returns the name of an rpc at a gRPC service.
func (e *entry) methodName(rpc string) protoreflect.Name {
	if e.method != "" {
		return e.method
	}
	return protoreflect.Name(lastPart(rpc))
}

// subjectFor returns the NATS subject of an rpc.
func (e *entry) subjectFor(rpc string) string {
	if prefix, ok := strings.CutSuffix(e.Subject, "*"); ok {
		return prefix + lastPart(rpc)
	}
	return e.Subject
}

// lastPart returns the part of an rpc's name after the last dot.
func lastPart(rpc string) string { return rpc[strings.LastIndexByte(rpc, '.')+1:] }
