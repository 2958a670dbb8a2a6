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

// openRoutes opens the routes. It returns broker with a limit on each user's and tenant's
// share of nats.max_requests, which routes to NATS use as well. A simulated machine has no
// routes.
func (n *Node) openRoutes(cfg config.Config, m *metrics.Metrics, broker ports.Broker) (ports.Router, ports.Broker, error) {
	if !n.host.real() {
		return nil, broker, nil
	}
	routes, err := cfg.RouteTable()
	if err != nil {
		return nil, nil, err
	}
	fair := fairBroker{broker, route.NewLimiter(cfg.NATS.MaxRequests, m.RouteRejected)}
	table, err := route.New(routes, route.Deps{Recorder: m, Rejected: m.RouteRejected, Condition: n.backendCondition,
		Request: func(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error)) {
			if done, ok := fair.acquire(route.Caller{Tenant: tenant, User: user, Session: session}, done); ok {
				n.fabric.RequestTo(subject, tenant, user, session, path, trace, data, done)
			}
		}})
	if err != nil {
		return nil, nil, err
	}
	n.routes = table
	return table, fair, nil
}

// backendCondition logs the faults of a backend. A schema fault is logged at once, and an
// outage only if it lasts longer than a restart.
func (n *Node) backendCondition(backend string) func(error) {
	c := n.lasting.New(conditions.Kind{Began: "RPC backend unhealthy", Over: "RPC backend healthy again", Grace: conditions.DefaultGrace}, "service", backend)
	return func(err error) {
		if route.IsPermanent(err) {
			err = conditions.Permanent(err)
		}
		c.Report(err)
	}
}

// routeTroubles reports the backends whose calls fail.
func (n *Node) routeTroubles() (all []*clusterv1.Trouble) {
	if n.routes == nil {
		return nil
	}
	const maxTroubles, maxBytes = 3, 500 // every heartbeat carries them
	unusable := n.routes.Unusable()
	for _, err := range unusable[:min(len(unusable), maxTroubles)] {
		text := strings.ReplaceAll(err.Error(), "\n", "; ")
		all = append(all, &clusterv1.Trouble{What: strings.ToValidUTF8(text[:min(len(text), maxBytes)], ""), Runbook: "a-grpc-backend-is-unusable"})
	}
	return all
}

// closeRoutes ends the calls in progress, while the actors can still receive the result.
func (n *Node) closeRoutes() {
	if n.routes != nil {
		n.routes.Close()
	}
}

// reloadAuthAndRoutes orders the two reloads so that anonymous clients are never admitted
// without the route that is to authenticate them, even if the first reload fails.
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

// reloadRoutes applies the routes of c, and reads their descriptor sets again.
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

// fairBroker keeps one user or tenant from filling the table of NATS requests.
type fairBroker struct {
	ports.Broker
	limiter *route.Limiter
}

// Request implements actors.Broker.
func (b fairBroker) Request(tenant, method, user, session, path, trace string, data []byte, done func([]byte, error)) {
	if done, ok := b.acquire(route.Caller{Tenant: tenant, User: user, Session: session}, done); ok {
		b.Broker.Request(tenant, method, user, session, path, trace, data, done)
	}
}

// acquire takes a slot and returns a function that releases it and calls done. If there is
// no slot, acquire calls done with the error.
func (b fairBroker) acquire(c route.Caller, done func([]byte, error)) (finish func([]byte, error), ok bool) {
	if err := b.limiter.Acquire(c); err != nil {
		done(nil, err)
		return nil, false
	}
	return func(data []byte, err error) {
		b.limiter.Release(c)
		done(data, err)
	}, true
}
