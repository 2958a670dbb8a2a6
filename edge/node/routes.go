package node

import (
	"slices"
	"strings"

	"hawser/actors/ports"
	"hawser/edge/auth"
	"hawser/edge/backend/route"
	"hawser/edge/node/config"
	"hawser/edge/observe/metrics"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// openRoutes creates the RPC router. A call that matches a route is sent to that route. Any
// other call is sent to the rpc hook if hooks.rpc matches its method, or else to the
// broker. openHooks must be called before openRoutes.
//
// Routes to NATS subjects count toward the shares of nats.max_requests in the given broker.
// Routes are not used on a simulated machine.
func (n *Node) openRoutes(cfg config.Config, m *metrics.Metrics, broker *sharedBroker) (ports.Router, error) {
	deps := route.Deps{Fallback: n.credentials.Call}
	if !n.host.isReal() {
		if n.hooks == nil {
			return nil, nil
		}
		return route.New(nil, deps) // a table without routes does not start any goroutines, so it does not need to be closed
	}
	routes, err := cfg.RouteTable()
	if err != nil {
		return nil, err
	}
	deps.Recorder, deps.Rejected, deps.Condition = m, m.RouteRejected, n.backendCondition
	deps.Request = func(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error)) {
		if done, ok := broker.acquireRequest(route.Caller{Tenant: tenant, User: user, Session: session}, done); ok {
			n.fabric.RequestTo(subject, tenant, user, session, path, trace, data, done)
		}
	}
	table, err := route.New(routes, deps)
	if err != nil {
		return nil, err
	}
	n.routes = table
	return table, nil
}

// backendCondition returns a function that logs changes in the health of a gRPC backend. A
// schema error is logged immediately. An outage is logged only if it lasts longer than a
// normal restart.
func (n *Node) backendCondition(backend string) func(error) {
	c := n.conditions.New(conditions.Kind{Began: "RPC backend unhealthy", Over: "RPC backend healthy again", Grace: conditions.DefaultGrace}, "service", backend)
	return func(err error) {
		if route.IsPermanent(err) {
			err = conditions.Permanent(err)
		}
		c.Report(err)
	}
}

// routeTroubles returns a problem report for each gRPC backend that cannot serve calls.
func (n *Node) routeTroubles() (all []*clusterv1.Trouble) {
	if n.routes == nil {
		return nil
	}
	const maxTroubles, maxBytes = 3, 500 // kept small because every heartbeat includes these reports
	unusable := n.routes.Unusable()
	for _, err := range unusable[:min(len(unusable), maxTroubles)] {
		text := strings.ReplaceAll(err.Error(), "\n", "; ")
		all = append(all, &clusterv1.Trouble{What: strings.ToValidUTF8(text[:min(len(text), maxBytes)], ""), Runbook: "a-grpc-backend-is-unusable"})
	}
	return all
}

// closeRoutes cancels the routed calls in progress. It must be called while the actors can
// still receive the results.
func (n *Node) closeRoutes() {
	if n.routes != nil {
		n.routes.Close()
	}
}

// reloadAuthAndRoutes reloads the token verifier and the routes. Anonymous clients must
// never be admitted unless the route that authenticates them is in place. The order of the
// two reloads guarantees this, even if the first reload fails.
func (n *Node) reloadAuthAndRoutes(c config.Config, verifier auth.Config) error {
	first, second := func() error { return n.verifier.Reload(verifier) }, func() error { return n.reloadRoutes(c) }
	if slices.ContainsFunc(c.Routes, func(r config.Route) bool { return r.Authenticates }) {
		first, second = second, first
	}
	if err := first(); err != nil {
		return err
	}
	return second()
}

// reloadRoutes applies the routes in c and rereads their descriptor sets.
func (n *Node) reloadRoutes(c config.Config) error {
	if n.routes == nil {
		return nil
	}
	routes, err := c.RouteTable()
	if err != nil {
		return err
	}
	return n.routes.Reload(routes)
}
