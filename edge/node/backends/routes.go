package backends

import (
	"context"
	"strings"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/fabric"
	"hawser/edge/backend/route"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/node/tenancy"
	"hawser/edge/observe/metrics"
	"hawser/edge/sessions/credentials"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// RoutesDeps holds the dependencies of Routes.
type RoutesDeps struct {
	Shares      *tenancy.SharedBroker // routes to NATS subjects count toward its shares of nats.max_requests
	Fabric      *fabric.Fabric
	Credentials *credentials.Store // receives the calls for the rpc hook
}

// Routes sends the RPC calls of clients to their backends.
type Routes struct {
	env    component.Env
	deps   RoutesDeps
	routes *route.Table // nil on a simulated machine
	router ports.Router
}

var (
	_ component.Stager          = (*Routes)(nil)
	_ component.Closer          = (*Routes)(nil)
	_ component.TroubleReporter = (*Routes)(nil)
)

// OpenRoutes creates the RPC router. A call that matches a route is sent to that route. Any other
// call is sent to the rpc hook if hooks.rpc matches its method, or else to the broker. Routes are
// not used on a simulated machine.
func OpenRoutes(env component.Env, deps RoutesDeps) (rt *Routes, err error) {
	rt = &Routes{env: env, deps: deps}
	rt.router, err = rt.openRoutes(env.Config(), env.Metrics)
	return rt, err
}

// Router returns the router for the actor system.
func (rt *Routes) Router() ports.Router { return rt.router }

func (rt *Routes) openRoutes(cfg config.Config, m *metrics.Metrics) (ports.Router, error) {
	deps := route.Deps{Fallback: rt.deps.Credentials.Call}
	if rt.env.IsSimulated {
		return route.New(nil, deps) // a table without routes does not start any goroutines, so it does not need to be closed
	}
	routes, err := cfg.RouteTable()
	if err != nil {
		return nil, err
	}
	deps.Recorder, deps.Rejected, deps.Condition = m, m.RouteRejected, rt.backendCondition
	deps.Request = func(subject, tenant, user, session, path, trace string, data []byte, done func([]byte, error)) {
		if done, ok := rt.deps.Shares.AcquireRequest(route.Caller{Tenant: tenant, User: user, Session: session}, done); ok {
			rt.deps.Fabric.RequestTo(subject, tenant, user, session, path, trace, data, done)
		}
	}
	table, err := route.New(routes, deps)
	if err != nil {
		return nil, err
	}
	rt.routes = table
	return table, nil
}

// backendCondition returns a function that logs changes in the health of a gRPC backend. A
// schema error is logged immediately. An outage is logged only if it lasts longer than a
// normal restart.
func (rt *Routes) backendCondition(backend string) func(error) {
	c := rt.env.Conditions.New(conditions.Kind{
		Began: "RPC backend unhealthy",
		Over:  "RPC backend healthy again",
		Grace: conditions.DefaultGrace,
	}, "service", backend)
	return func(err error) {
		if route.IsPermanent(err) {
			err = conditions.Permanent(err)
		}
		c.Report(err)
	}
}

// Troubles returns a problem report for each gRPC backend that cannot serve calls.
func (rt *Routes) Troubles(time.Time) (all []*clusterv1.Trouble) {
	if rt.routes == nil {
		return nil
	}
	const maxTroubles, maxBytes = 3, 500 // kept small because every heartbeat includes these reports
	unusable := rt.routes.Unusable()
	for _, err := range unusable[:min(len(unusable), maxTroubles)] {
		text := strings.ReplaceAll(err.Error(), "\n", "; ")
		all = append(all, &clusterv1.Trouble{What: strings.ToValidUTF8(text[:min(len(text), maxBytes)], ""), Runbook: "a-grpc-backend-is-unusable"})
	}
	return all
}

// Close cancels the routed calls in progress. It must be called while the actors can
// still receive the results.
func (rt *Routes) Close(context.Context) error {
	if rt.routes != nil {
		rt.routes.Close()
	}
	return nil
}

// Stage implements component.Stager. It rereads the descriptor sets of the routes.
func (rt *Routes) Stage(next config.Config) (change component.Change, err error) {
	if rt.routes == nil {
		return change, nil
	}
	routes, err := next.RouteTable()
	if err == nil {
		change.Commit, err = rt.routes.Prepare(routes)
	}
	return change, err
}
