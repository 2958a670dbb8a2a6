package config

import (
	"cmp"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/edge/backend/route"
	"hawser/proto/names"
)

// Route forwards the rpc of clients to a gRPC service or to a NATS subject.
type Route struct {
	// RPC is the method that clients call, such as shop.order, or a pattern such as shop.*.
	// Required.
	RPC string `yaml:"rpc"`
	// GRPC is the service: grpc://127.0.0.1:9000/shop.v1.Shop, or grpcs:// for TLS. The last
	// part of the client's method names the gRPC method, as GetOrder, getOrder or get_order.
	// If the address ends in /GetOrder, all calls go to that method. A host name may have
	// several addresses.
	GRPC string `yaml:"grpc,omitempty"`
	// NATS is a subject to use instead of grpc, such as billing.quote. A final * stands for
	// the last part of the client's method. The node needs permission to publish to the
	// subject. descriptor_file, token and timeout do not apply.
	NATS string `yaml:"nats,omitempty"`
	// DescriptorFile contains the schema of the service, as written by protoc
	// --include_imports --descriptor_set_out. It is read again on SIGHUP. If it is empty, the
	// schema is loaded by gRPC reflection.
	DescriptorFile string `yaml:"descriptor_file,omitempty"`
	// Token is sent to the service as authorization: Bearer, so that the service can
	// authenticate the node.
	Token Secret `yaml:"token,omitempty"`
	// Timeout is how long a unary call may take. Default 5s. Streams have no timeout.
	Timeout time.Duration `yaml:"timeout,omitempty" range:"10ms..5m"`
	// MaxInFlight is how many calls of this node may be in progress, including streams.
	// Default 1000. One user may have half of them, and one tenant 90%. Further calls get
	// error 503. If a route to NATS does not set it, only nats.max_requests applies.
	MaxInFlight int `yaml:"max_in_flight,omitempty" range:"1..1000000"`
	// Authenticates makes every client without a user call this route before any other
	// command, within edge.connect_timeout. If the call fails, the connection is closed with
	// 4001, or with 1013 if a retry may succeed. A gRPC service can name the user in the
	// response metadata hw-user. Clients without a token also need auth.allow_anonymous.
	// Default false.
	Authenticates bool `yaml:"authenticates,omitempty"`
}

// resolve fills what a route leaves to its defaults.
func (r Route) resolve() Route {
	r.Timeout, r.MaxInFlight = cmp.Or(r.Timeout, route.DefaultTimeout), cmp.Or(r.MaxInFlight, route.DefaultMaxInFlight)
	return r
}

func decodeRoute(n *yaml.Node, r *Route) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("want a mapping with rpc and grpc, found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(r).Elem())
}

// maxRoutes bounds what is looked through for each rpc.
const maxRoutes = 256

// routes checks where rpc is led.
func (k *checker) routes(c Config) {
	all := c.Routes
	if len(all) > maxRoutes {
		k.fail("routes", len(all), "at most %d", maxRoutes)
	}
	for i, r := range all {
		path := func(name string) string { return fmt.Sprintf("routes[%d].%s", i, name) }
		if err := route.CheckRPC(r.RPC); err != nil {
			k.fail(path("rpc"), r.RPC, "a method such as shop.order, or a pattern such as shop.*")
		}
		if j := slices.IndexFunc(all[:i], func(before Route) bool { return names.Covers(before.RPC, r.RPC) }); j >= 0 {
			k.fail(path("rpc"), r.RPC, "it before route %d (%s), which matches the same methods first", j+1, all[j].RPC)
		}
		if r.NATS != "" {
			k.routeSubject(r, path, c.NATS.Prefix)
		} else if err := route.CheckService(r.GRPC); err != nil {
			k.fail(path("grpc"), r.GRPC, "an address such as grpc://127.0.0.1:9000/shop.v1.Shop (%v)", err)
		}
		k.tags(reflect.ValueOf(r.resolve()), path(""))
	}
}

// routeSubject checks a route to NATS. hawser's own subjects are not for clients.
func (k *checker) routeSubject(r Route, path func(string) string, prefix string) {
	if r.GRPC != "" {
		k.fail(path("nats"), r.NATS, "nothing beside grpc: a route leads to one of them")
	}
	first, _, _ := strings.Cut(r.NATS, ".")
	if err := route.CheckSubject(r.NATS); err != nil || first == prefix || strings.HasPrefix(first, "_") {
		k.fail(path("nats"), r.NATS, "a subject of your own, such as billing.quote or billing.*")
	}
}

// routeWarnings reports routes that hide a hook, lack TLS, or have no client to authenticate.
func (c Config) routeWarnings() (all []string) {
	for _, pattern := range c.Hooks.RPC {
		if i := slices.IndexFunc(c.Routes, func(r Route) bool { return names.Covers(r.RPC, pattern) }); i >= 0 {
			all = append(all, fmt.Sprintf("hooks.rpc %s: route %d (%s) has the same methods and comes first, so the application is not asked", pattern, i+1, c.Routes[i].RPC))
		}
	}
	for _, r := range c.Routes {
		if r.Authenticates && !c.Auth.AllowAnonymous && !c.Hooks.Connect {
			all = append(all, fmt.Sprintf("route %s authenticates clients without a token, but they cannot connect: set auth.allow_anonymous; clients with a token do not have to call the route", r.RPC))
		}
		if u, err := url.Parse(r.GRPC); err == nil && u.Scheme == "grpc" && !isLoopback(u.Hostname()) {
			all = append(all, fmt.Sprintf("route %s without TLS: what clients send crosses the network readable; use grpcs://", r.RPC))
		}
	}
	return all
}

// RouteTable returns the routes as package route has them, and checks their files.
func (c Config) RouteTable() (all []route.Route, err error) {
	for _, r := range c.Routes {
		if r.NATS == "" {
			r = r.resolve()
		}
		one := route.Route{RPC: r.RPC, Subject: r.NATS, Service: r.GRPC, Descriptors: r.DescriptorFile, Token: r.Token.Reveal(), Timeout: r.Timeout,
			MaxInFlight: r.MaxInFlight, Authenticates: r.Authenticates}
		if err := one.Check(); err != nil {
			return nil, fmt.Errorf("route %s: %w", r.RPC, err)
		}
		all = append(all, one)
	}
	return all, nil
}
