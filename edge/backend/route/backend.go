package route

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"hawser/edge/backend/outbound"
)

const (
	// checkInterval is the time between health checks of a healthy backend, and
	// recheckInterval the time between checks after one has failed.
	checkInterval   = 5 * time.Second
	recheckInterval = time.Second
	checkTimeout    = 3 * time.Second
)

// backend is the servers at the address of a route. It is safe for concurrent use.
type backend struct {
	// Immutable after newBackend.
	transport *outbound.Transport
	web       *http.Client // of transport
	token     bearer
	report    func(error) // receives the result of each check
	ctx       context.Context
	stop      context.CancelFunc // ends monitor
	checkedCh chan struct{}      // closed by monitor after the first health check
	recheckCh chan struct{}      // capacity 1, never closed; signals that a call has failed

	file     atomic.Pointer[schema] // of the descriptor set; nil selects reflection
	unusable atomic.Pointer[error]  // why calls fail; nil if they do not

	// users counts the calls in progress, plus one while a route names the backend. It is
	// guarded by Table.mu.
	users int

	// Guarded by mu.
	mu      sync.Mutex
	schemas map[protoreflect.FullName]*reflected
	clients map[string]*client // by procedure
	targets []target           // of the routes; replaced, never modified
}

func newBackend(ctx context.Context, origin string, token bearer, report func(error)) (*backend, error) {
	transport, err := outbound.New(outbound.Config{URL: origin})
	if err != nil {
		return nil, err
	}
	b := &backend{transport: transport, web: transport.Client(), token: token, report: report, users: 1,
		checkedCh: make(chan struct{}), recheckCh: make(chan struct{}, 1),
		schemas: make(map[protoreflect.FullName]*reflected), clients: make(map[string]*client)}
	b.ctx, b.stop = context.WithCancel(ctx)
	return b, nil
}

// setTargets sets the services and methods that monitor verifies.
func (b *backend) setTargets(targets []target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.targets = targets
}

// monitor checks the backend until stop is called.
func (b *backend) monitor() {
	defer b.report(nil) // a backend that is no longer used has no fault
	defer b.transport.Close()
	health := newClient(b.web, b.transport.Origin()+"/grpc.health.v1.Health/Check", 1<<10)
	for first := true; ; first = false {
		healthy, err := b.transport.Check(b.ctx, func(ctx context.Context) error { return checkHealth(ctx, health, b.token) })
		if first {
			close(b.checkedCh)
		}
		unusable := err
		if healthy > 0 {
			unusable = b.verifyTargets()
			err = errors.Join(unusable, err)
		}
		if b.ctx.Err() != nil {
			return
		}
		b.unusable.Store(&unusable)
		b.report(err)
		wait, recheckCh := checkInterval, b.recheckCh
		if err != nil {
			wait, recheckCh = recheckInterval, nil
		}
		select {
		case <-b.ctx.Done():
			return
		case <-recheckCh:
		case <-time.After(wait):
		}
	}
}

// verifyTargets reports the first service or method of a route that the backend lacks. It
// also loads the schema of a restarted server before a client needs it.
func (b *backend) verifyTargets() error {
	ctx, cancel := context.WithTimeout(b.ctx, checkTimeout)
	defer cancel()
	b.mu.Lock()
	targets := b.targets
	b.mu.Unlock()
	for _, t := range targets {
		s, err := b.schema(ctx, t.service, nil)
		if err == nil {
			err = s.verify(t)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", t.service, err)
		}
	}
	return nil
}

// Do implements connect.HTTPClient for the calls of clients.
func (b *backend) Do(r *http.Request) (*http.Response, error) {
	select {
	case <-b.checkedCh:
	case <-r.Context().Done(): // the request fails at once below
	}
	response, err := b.web.Do(r)
	if err == nil {
		if p, ok := r.Context().Value(pacerKey{}).(*pacer); ok {
			p.ReadCloser, response.Body = response.Body, p
		}
	} else if r.Context().Err() == nil {
		select {
		case b.recheckCh <- struct{}{}:
		default:
		}
	}
	return response, err
}

// client returns the client of a procedure, such as /shop.v1.Shop/Order.
func (b *backend) client(procedure string) *client {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.clients[procedure]
	if c == nil {
		c = newClient(b, b.transport.Origin()+procedure, maxAnswer)
		b.clients[procedure] = c
	}
	return c
}

// schemaLife is the least time between two reflection requests to the same connection.
const schemaLife = 5 * time.Second

// reflected is the result of reflection for one service.
type reflected struct {
	lock chan struct{} // capacity 1, never closed; a mutex that a caller can stop waiting for

	// Guarded by lock.
	schema      *schema
	err         error  // a schemaError, if schema is nil
	connections uint64 // of the transport at that time
	at          time.Time
}

// schema returns the schema that has a service. A schema from reflection is loaded again
// after a new connection, which may lead to another version of the service, and if it is the
// schema outdated, in which a client's method or field was not found.
func (b *backend) schema(ctx context.Context, service protoreflect.FullName, outdated *schema) (*schema, error) {
	if s := b.file.Load(); s != nil {
		return s, nil
	}
	b.mu.Lock()
	r := b.schemas[service]
	if r == nil {
		r = &reflected{lock: make(chan struct{}, 1)}
		b.schemas[service] = r
	}
	b.mu.Unlock()
	select {
	case r.lock <- struct{}{}:
		defer func() { <-r.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if r.connections == b.transport.Connections() && (time.Since(r.at) < schemaLife || r.schema != nil && r.schema != outdated) {
		return r.schema, r.err
	}
	s, err := reflect(ctx, b, b.transport.Origin(), b.token, service)
	switch {
	case err == nil:
		r.schema, r.err = s, nil
	case !IsPermanent(err) && r.schema == nil:
		return nil, err
	case !IsPermanent(err):
		return r.schema, nil // the previous schema is better than none
	case r.schema == nil:
		r.err = err
	}
	r.connections, r.at = b.transport.Connections(), time.Now()
	return r.schema, r.err
}
