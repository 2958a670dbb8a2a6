package embedded

import (
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// Routes identifies the connection that carries hawser's messages to each other server, by the
// server's name. A value changes when the connection is replaced, and is never 0.
func (e *Server) Routes() map[string]uint64 {
	routes := make(map[string]uint64)
	for _, r := range e.usedRoutes() {
		routes[r.RemoteName] = r.Rid
	}
	return routes
}

// usedRoutes returns the routes that carry hawser's messages. Two servers have a pool of routes, of which
// an account always uses the same. Only the system account has a dedicated route.
func (e *Server) usedRoutes() []*server.RouteInfo {
	if e == nil || !e.clustered || !e.running.Load() {
		return nil
	}
	all, err := e.server.Routez(nil)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(all.Routes, func(r *server.RouteInfo) bool { return r.Account != "" || r.NumSubs == 0 })
}

// routeResets counts the routes that have been replaced. The zero value is ready for use.
type routeResets struct {
	mu     sync.Mutex
	routes map[string]*server.RouteInfo // the latest route to each server, by its name; guarded by mu
	count  uint64                       // guarded by mu
}

// RouteResets returns a number that increases when a route is replaced while the other server keeps running.
// The old route may have lost messages.
func (e *Server) RouteResets() uint64 {
	if e == nil {
		return 0
	}
	r := &e.resets
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes == nil {
		r.routes = make(map[string]*server.RouteInfo)
	}
	for _, route := range e.usedRoutes() {
		if old := r.routes[route.RemoteName]; old != nil && old.RemoteID == route.RemoteID && old.Rid != route.Rid {
			r.count++
		}
		r.routes[route.RemoteName] = route
	}
	return r.count
}
