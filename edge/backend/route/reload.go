package route

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Reload replaces the routes and rereads their descriptor sets. Calls in progress continue,
// and they count toward the limit of the new route with the same pattern. If Reload returns
// an error, the routes are unchanged.
func (t *Table) Reload(routes []Route) error {
	commit, err := t.Prepare(routes)
	if err != nil {
		return err
	}
	return commit()
}

// Prepare is like Reload, but the routes change only when commit is called. It checks everything that
// can make commit fail.
func (t *Table) Prepare(routes []Route) (commit func() error, err error) {
	entries, files, err := readRoutes(routes)
	if err != nil {
		return nil, err
	}
	return func() error { return t.replaceRoutes(entries, files) }, nil
}

func (t *Table) replaceRoutes(entries []*entry, files map[string]*schema) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() != nil {
		return nil
	}
	backends, err := t.assignBackends(entries)
	if err != nil {
		return err
	}
	targets := make(map[*backend][]target)
	for _, e := range entries {
		e.limiter = t.limiterFor(e.Route)
		targets[e.backend] = append(targets[e.backend], e.target)
	}
	for key, b := range t.backends {
		if backends[key] != b {
			b.setTargets(nil)
			t.release(b)
		}
	}
	for key, b := range backends {
		b.file.Store(files[key.descriptors])
		b.setTargets(targets[b])
		if t.backends[key] != b {
			t.work.Go(b.monitor)
		}
	}
	t.routes, t.backends = entries, backends
	t.authenticates.Store(slices.ContainsFunc(entries, func(e *entry) bool { return e.Authenticates }))
	return nil
}

// readRoutes parses the routes and reads their descriptor sets. The returned map is keyed
// by file path.
func readRoutes(routes []Route) (entries []*entry, files map[string]*schema, err error) {
	files = make(map[string]*schema)
	for _, r := range routes {
		e := &entry{Route: r}
		entries = append(entries, e)
		if r.Subject != "" {
			continue
		}
		if e.target, err = parseService(r.Service); err == nil && r.Descriptors != "" && files[r.Descriptors] == nil {
			files[r.Descriptors], err = readSchema(r)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("route %s: %w", r.RPC, err)
		}
	}
	return entries, files, nil
}

// assignBackends assigns a backend to each gRPC route. It reuses existing backends, so that
// their connections stay open.
func (t *Table) assignBackends(entries []*entry) (map[backendKey]*backend, error) {
	backends := make(map[backendKey]*backend)
	for _, e := range entries {
		if e.Subject != "" {
			continue
		}
		key := backendKey{e.origin, e.Descriptors, e.Token}
		if e.backend = cmp.Or(backends[key], t.backends[key]); e.backend == nil {
			var err error
			if e.backend, err = newBackend(t.ctx, e.origin, bearer(e.Token), t.deps.Condition(e.address())); err != nil {
				return nil, fmt.Errorf("route %s: %w", e.RPC, err)
			}
		}
		backends[key] = e.backend
	}
	return backends, nil
}

// limiterFor returns the limiter of the existing route that has the same pattern as r, or a
// new limiter if there is no such route.
func (t *Table) limiterFor(r Route) *Limiter {
	slots := cmp.Or(r.MaxInFlight, math.MaxInt32)
	for _, e := range t.routes {
		if e.RPC == r.RPC {
			e.limiter.resize(slots)
			return e.limiter
		}
	}
	return NewLimiter(slots, t.deps.Rejected)
}
