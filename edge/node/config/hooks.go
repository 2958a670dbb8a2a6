package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/edge/backend/hooks"
	"hawser/edge/protocols/module"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

// Hooks holds the keys of the hooks section.
type Hooks struct {
	// URL is the backend's hook endpoint, such as https://app.example.org/hawser. An empty URL
	// disables hooks. The hook's name is appended to the path, or replaces the placeholder {hook}.
	// Use grpc:// or grpcs:// for gRPC, and a URL such as nats://shop.hooks for NATS.
	URL string `yaml:"url" reload:"live"`
	// Token is a bearer token that the node sends in the Authorization header, so that the
	// backend can authenticate the node.
	Token Secret `yaml:"token" reload:"live"`
	// Connect enables the connect hook, which approves each connection and each refreshed token.
	// Default false.
	Connect bool `yaml:"connect" reload:"live"`
	// Headers are the names of the handshake headers, such as Cookie, that are forwarded to
	// the connect hook. If the list includes Authorization, the hook also receives each token
	// that is not a JWT in that header, and must identify the client.
	Headers []string `yaml:"headers" reload:"live"`
	// RPC is a list of the RPC methods that the "rpc" hook handles, given as patterns such as
	// shop.*.
	RPC []string `yaml:"rpc" reload:"live"`
	// Timeout is the time limit for the backend's response. Default 3s. It must be less
	// than edge.connect_timeout.
	Timeout time.Duration `yaml:"timeout" range:"10ms..1m" reload:"live"`
	// MaxInFlight is the maximum number of concurrent hook requests from this node. Default 1000.
	// Additional requests wait in a queue. Each session, user and tenant gets a share.
	MaxInFlight int `yaml:"max_in_flight" range:"1..100000" reload:"live"`
	// Outage is the policy that applies while the hook endpoint is unavailable. Default refuse.
	// With "allow", clients with a valid token can connect, and connected clients can subscribe
	// and publish. An invalid response from the endpoint is not treated as an outage.
	Outage string `yaml:"outage" enum:"refuse,allow" reload:"live"`
	// PerTenant allows channel rules with "subscribe: app" or "publish: app" although hooks.url is
	// empty. Default false. For a tenant without its own hooks, these rules then reject every
	// request.
	PerTenant bool `yaml:"per_tenant" reload:"live"`
}

// Values of Hooks.Outage.
const (
	RefuseOutage = "refuse"
	AllowOutage  = "allow"
)

// hasIdentifyingHook reports whether a connect hook can identify a client that has no token.
func (c Config) hasIdentifyingHook() bool { return c.Hooks.Connect || len(c.PathHookURLs()) > 0 }

// checkHooks validates the hooks section and the channel rules that depend on it.
func (k *checker) checkHooks(c Config) {
	h := c.Hooks
	for i, r := range c.Channels {
		if r.PublishTo == ToHook && r.Publish != ByApp {
			k.fail(fmt.Sprintf("channels[%d].publish_to", i), r.PublishTo,
				"requires \"publish: app\"; otherwise the publish hook is never called")
		}
	}
	if h.URL == "" {
		for i, r := range c.Channels {
			needsHook := r.Subscribe == ByApp || r.Publish == ByApp
			if needsHook && !h.PerTenant && !c.anyProtocol(func(s module.Summary) bool { return s.Decides }) {
				k.fail("hooks.url", "", "required because channels[%d] sets \"subscribe\" or \"publish\" to \"app\"", i)
				break
			}
		}
		if h.Connect {
			k.fail("hooks.url", "", "required because hooks.connect is enabled")
		}
		if len(h.RPC) > 0 {
			k.fail("hooks.url", "", "required because hooks.rpc is set")
		}
	}
	urls := c.hookURLs()
	if len(urls) == 0 {
		return
	}
	if err := hooks.CheckURL(h.URL); h.URL != "" && err != nil {
		k.fail("hooks.url", h.URL, "must be a URL such as https://app.example.org/hawser (%v)", err)
	}
	if h.Token != "" && !slices.ContainsFunc(urls, receivesToken) {
		k.fail("hooks.token", "",
			"cannot be used with a nats:// URL; use NATS permissions to control access to the hook subjects")
	}
	for _, pattern := range h.RPC {
		if err := names.CheckMethodPattern(pattern); err != nil {
			k.fail("hooks.rpc", pattern, "must be a method name or a pattern such as shop.* (%v)", err)
		}
	}
	if h.Timeout >= c.Edge.ConnectTimeout {
		k.fail("hooks.timeout", h.Timeout, "must be less than edge.connect_timeout (%s); "+
			"otherwise clients could be disconnected before the backend responds",
			textfile.Duration(c.Edge.ConnectTimeout))
	}
	if len(h.Headers) > hooks.MaxHeaders {
		k.fail("hooks.headers", h.Headers[hooks.MaxHeaders], "must list at most %d headers", hooks.MaxHeaders)
	}
	for _, name := range h.Headers {
		if err := hooks.CheckHeader(name); err != nil {
			k.fail("hooks.headers", name, "%v", err)
		}
	}
}

// hookURLs returns hooks.url, if it is set, and the URLs of the paths' own hooks.
func (c Config) hookURLs() []string {
	if c.Hooks.URL == "" {
		return c.PathHookURLs()
	}
	return append(c.PathHookURLs(), c.Hooks.URL)
}

func receivesToken(hookURL string) bool {
	_, byNATS := hooks.Subject(hookURL)
	return !byNATS
}

// hookWarnings returns warnings about unencrypted hooks and about cookies that any site
// could use.
func (c Config) hookWarnings() []string {
	const risk = "hooks.token and client cookies are sent unencrypted"
	all := plaintextWarnings("hooks.url", c.Hooks.URL, risk)
	for i, p := range c.Paths {
		all = append(all, plaintextWarnings(fmt.Sprintf("paths[%d].hooks", i), p.Hooks, risk)...)
	}
	isCookie := func(name string) bool { return strings.EqualFold(name, "Cookie") }
	if slices.Contains(c.Edge.Origins, "*") && slices.ContainsFunc(c.Hooks.Headers, isCookie) {
		all = append(all, "edge.origins *: hooks.headers includes Cookie, so any site can connect as the browser's "+
			"user; list the allowed origins instead")
	}
	return all
}
