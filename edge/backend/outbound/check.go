package outbound

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// deadAfter is the health check deadline. The transport closes a connection that has not
// responded to health checks for this long.
const deadAfter = 10 * time.Second

// checkKey is the context key that directs a health check's requests to one specific
// backend address.
type checkKey struct{}

// Check runs an application-level health check against all endpoints concurrently. The
// check callback receives a context, and any request that it sends through t with that
// context goes to the endpoint under test. Such requests must have a deadline, and a
// healthy server must respond to them immediately.
//
// An endpoint that fails the check does not receive ordinary requests until it passes a
// later check. Check returns the number of healthy endpoints and an error that lists the
// unhealthy endpoints.
func (t *Transport) Check(ctx context.Context, check func(context.Context) error) (healthy int, err error) {
	if err := t.resolve(ctx); err != nil {
		return 0, err
	}
	t.mu.Lock()
	endpoints, suspects := t.endpoints, t.suspectPools()
	t.mu.Unlock()
	failures := make([]error, len(endpoints))
	var checks sync.WaitGroup
	for i, e := range endpoints {
		checks.Go(func() { failures[i] = t.checkEndpoint(ctx, e, check) })
	}
	for _, p := range suspects {
		// The result does not matter: any response shows that the connection is alive.
		checks.Go(func() { _ = check(context.WithValue(ctx, checkKey{}, destination{p.endpoint, p})) })
	}
	checks.Wait()
	for _, failure := range failures {
		if failure == nil {
			healthy++
		}
	}
	return healthy, errors.Join(failures...)
}

// suspectPools returns the connection pools that no longer accept requests and that contain
// a possibly dead connection. The caller must hold t.mu.
func (t *Transport) suspectPools() (pools []*pool) {
	for p := range t.retired {
		for c := range p.conns {
			if c.suspectSince.Load() != 0 {
				pools = append(pools, p)
				break
			}
		}
	}
	return pools
}

func (t *Transport) checkEndpoint(ctx context.Context, e *endpoint, check func(context.Context) error) error {
	ctx = context.WithValue(ctx, checkKey{}, destination{endpoint: e})
	t.mu.Lock()
	used := e.pool
	connected := used != nil && len(used.conns) > 0 && !e.unhealthy
	t.mu.Unlock()
	err := check(ctx)
	if err != nil && connected && ctx.Err() == nil { // the endpoint may be healthy even if this connection is not, so retry on a new connection
		t.retire(used)
		err = check(ctx)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	t.mu.Lock()
	e.unhealthy, used = err != nil, e.pool
	t.mu.Unlock()
	if err == nil {
		return nil
	}
	t.retire(used) // behind a TCP load balancer, a new connection may reach another server
	if e.ip != "" {
		return fmt.Errorf("%s: %w", e.ip, err)
	}
	return err
}
