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

// Route forwards client RPCs to a gRPC service or a NATS subject.
type Route struct {
	// RPC is the method that clients call, such as shop.order, or a pattern such as shop.*.
	// Required.
	RPC string `yaml:"rpc"`
	// GRPC is the URL of the service, such as grpc://127.0.0.1:9000/shop.v1.Shop. Use grpcs:// for
	// TLS. The last segment of the client's method name, such as getOrder or get_order, selects
	// the gRPC method, unless the URL ends in one.
	GRPC string `yaml:"grpc,omitempty"`
	// NATS is a NATS subject, such as billing.quote. It replaces the gRPC service. A final "*" is
	// replaced by the last segment of the client's method name. The "descriptor_file", "token" and
	// "timeout" keys do not apply to a route to NATS.
	NATS string `yaml:"nats,omitempty"`
	// DescriptorFile is a file that contains the service's schema. Generate it with "protoc
	// --include_imports --descriptor_set_out". Without this file, the node uses gRPC reflection.
	DescriptorFile string `yaml:"descriptor_file,omitempty"`
	// Token is a bearer token that the node sends in the authorization metadata, so that
	// the service can authenticate the node.
	Token Secret `yaml:"token,omitempty"`
	// TokenFile is a file that contains the token.
	TokenFile string `yaml:"token_file,omitempty"`
	// Timeout is the time limit for a unary call. Default 5s. Streaming RPCs have no
	// timeout.
	Timeout time.Duration `yaml:"timeout,omitempty" range:"10ms..5m"`
	// MaxInFlight is the maximum number of concurrent calls from this node, including streaming
	// RPCs. Default 1000. Additional calls fail with error 503. Each user and tenant gets a share.
	// A route to NATS has no default, so only nats.max_requests applies.
	MaxInFlight int `yaml:"max_in_flight,omitempty" range:"1..1000000"`
	// Authenticates requires clients that do not have a user ID to log in by calling this route.
	// Default false. These clients must call the route within edge.connect_timeout and before any
	// other command. If the call fails, the connection is closed with code 4001, or with code 1013
	// if the failure is temporary. A gRPC service can set the user ID in the hw-user metadata of
	// its response. To let clients connect without a token, also enable auth.allow_anonymous.
	Authenticates bool `yaml:"authenticates,omitempty"`
}

// resolve returns the route with its defaults applied.
func (r Route) resolve() Route {
	r.Timeout, r.MaxInFlight = cmp.Or(r.Timeout, route.DefaultTimeout), cmp.Or(r.MaxInFlight, route.DefaultMaxInFlight)
	return r
}

func decodeRoute(n *yaml.Node, r *Route) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("expected a mapping with the keys \"rpc\" and \"grpc\", found %s", kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(r).Elem())
}

// maxRoutes limits the number of routes, which are searched linearly for each RPC.
const maxRoutes = 256

// checkRoutes validates the RPC routes.
func (k *checker) checkRoutes(c Config) {
	all := c.Routes
	if len(all) > maxRoutes {
		k.fail("routes", len(all), "must list at most %d routes", maxRoutes)
	}
	for i, r := range all {
		path := func(name string) string { return fmt.Sprintf("routes[%d].%s", i, name) }
		if err := route.CheckRPC(r.RPC); err != nil {
			k.fail(path("rpc"), r.RPC, "must be a method such as shop.order, or a pattern such as shop.*")
		}
		if j := slices.IndexFunc(all[:i], func(before Route) bool { return names.Covers(before.RPC, r.RPC) }); j >= 0 {
			k.fail(path("rpc"), r.RPC, "must come before routes[%d] (%s), which already matches the same methods", j, all[j].RPC)
		}
		if r.NATS != "" {
			k.routeSubject(r, path, c.NATS.Prefix)
		} else if err := route.CheckService(r.GRPC); err != nil {
			k.fail(path("grpc"), r.GRPC, "must be a URL such as grpc://127.0.0.1:9000/shop.v1.Shop (%v)", err)
		}
		if r.Token != "" && r.TokenFile != "" {
			k.fail(path("token"), r.Token, "set either token or token_file")
		}
		k.checkTags(reflect.ValueOf(r.resolve()), path(""))
	}
}

// routeSubject validates a route to NATS. Clients must not be able to reach hawser's
// internal subjects.
func (k *checker) routeSubject(r Route, path func(string) string, prefix string) {
	if r.GRPC != "" {
		k.fail(path("nats"), r.NATS, "cannot be combined with \"grpc\", because a route can have only one destination")
	}
	first, _, _ := strings.Cut(r.NATS, ".")
	if err := route.CheckSubject(r.NATS); err != nil || first == prefix || strings.HasPrefix(first, "_") {
		k.fail(path("nats"), r.NATS, "must be an application subject such as billing.quote or billing.*, and must not start with nats.prefix or an underscore")
	}
}

// routeWarnings returns warnings about routes that shadow a hook or do not use TLS. It also
// warns if a route authenticates clients but clients without a token are not allowed to
// connect.
func (c Config) routeWarnings() (all []string) {
	for _, pattern := range c.Hooks.RPC {
		if i := slices.IndexFunc(c.Routes, func(r Route) bool { return names.Covers(r.RPC, pattern) }); i >= 0 {
			all = append(all, fmt.Sprintf("hooks.rpc %s: routes[%d] (%s) matches the same methods and takes precedence, so the hook is never called", pattern, i, c.Routes[i].RPC))
		}
	}
	for _, r := range c.Routes {
		if r.Authenticates && !c.Auth.AllowAnonymous && !c.Hooks.Connect {
			all = append(all, fmt.Sprintf("route %s is a login route for clients that have no token, but such clients cannot connect; set auth.allow_anonymous (clients with a token do not have to call the route)", r.RPC))
		}
		if u, err := url.Parse(r.GRPC); err == nil && u.Scheme == "grpc" && !isLoopback(u.Hostname()) {
			all = append(all, fmt.Sprintf("route %s does not use TLS: client requests are sent unencrypted; use grpcs://", r.RPC))
		}
	}
	return all
}

// RouteTable returns the routes in the form that package route uses, and validates their
// descriptor files.
func (c Config) RouteTable() (all []route.Route, err error) {
	for _, r := range c.Routes {
		if r.NATS == "" {
			r = r.resolve()
		}
		token, err := r.Token.OrFile(r.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("route %s: token_file: %w", r.RPC, err)
		}
		one := route.Route{RPC: r.RPC, Subject: r.NATS, Service: r.GRPC, Descriptors: r.DescriptorFile, Token: token, Timeout: r.Timeout,
			MaxInFlight: r.MaxInFlight, Authenticates: r.Authenticates}
		one.DescriptorSet = string(c.Files[r.DescriptorFile])
		if err := one.Check(); err != nil {
			return nil, fmt.Errorf("route %s: %w", r.RPC, err)
		}
		all = append(all, one)
	}
	return all, nil
}
