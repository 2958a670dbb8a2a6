package config

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"hawser/edge/backend/hooks"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

// Hooks is the section hooks.
type Hooks struct {
	// URL is the address of the application, such as https://app.example.org/hawser. The node
	// posts JSON to URL/connect, URL/subscribe and so on. If the path contains {hook}, the
	// name of the hook replaces it instead. Use grpc:// or grpcs:// for gRPC, and
	// nats://shop.hooks for NATS requests to shop.hooks.connect and so on. Empty disables hooks.
	URL string `yaml:"url"`
	// Token is sent to the application as Authorization: Bearer, so that the application can
	// authenticate the node.
	Token Secret `yaml:"token"`
	// Connect makes the application approve each connection and each new token. Default false.
	// The application can identify a client without a token by a cookie: see headers.
	Connect bool `yaml:"connect"`
	// Headers are the headers of a client's handshake that the connect hook receives, such as
	// Cookie. Empty means none.
	Headers []string `yaml:"headers"`
	// RPC are patterns, such as shop.*, of the rpc methods that are sent to the rpc hook.
	// Services on NATS receive all other methods.
	RPC []string `yaml:"rpc"`
	// Timeout is how long the application may take to respond. Default 3s. It must be below
	// edge.connect_timeout.
	Timeout time.Duration `yaml:"timeout" range:"10ms..1m"`
	// MaxInFlight is how many hook requests this node sends concurrently. Default 1000. Each
	// session, user and tenant gets only a share of it, and further requests wait in the node.
	MaxInFlight int `yaml:"max_in_flight" range:"1..100000"`
	// Outage is what happens while the application is unreachable or unavailable: refuse tells
	// clients to retry; allow lets clients with a valid token connect, and lets connected
	// clients subscribe and publish. Default refuse. An invalid response is never an outage.
	Outage string `yaml:"outage" enum:"refuse,allow"`
}

// Behaviours of Hooks.Outage.
const (
	RefuseOutage = "refuse"
	AllowOutage  = "allow"
)

// maxHookHeaders bounds what a connection keeps of its handshake until it is open.
const maxHookHeaders = 16

// hooks checks what the application is asked.
func (k *checker) hooks(c Config) {
	h := c.Hooks
	for i, r := range c.Channels {
		if r.PublishTo == ToHook && r.Publish != ByApp {
			k.fail(fmt.Sprintf("channels[%d].publish_to", i), r.PublishTo, "app or channel, because the hook is called only with publish: app")
		}
	}
	if h.URL == "" {
		for i, r := range c.Channels {
			if r.Subscribe == ByApp || r.Publish == ByApp {
				k.fail("hooks.url", "", "the address of the application: channels[%d] has it decide", i)
				break
			}
		}
		if h.Connect {
			k.fail("hooks.url", "", "the address of the application, as hooks.connect has it decide")
		}
		if len(h.RPC) > 0 {
			k.fail("hooks.url", "", "the address of the application, as hooks.rpc has it answer")
		}
		return
	}
	if err := hooks.CheckURL(h.URL); err != nil {
		k.fail("hooks.url", h.URL, "an address such as https://app.example.org/hawser (%v)", err)
	}
	if _, byNATS := hooks.Subject(h.URL); byNATS && h.Token != "" {
		k.fail("hooks.token", "", "none with nats://: the permissions of NATS say who may answer")
	}
	for _, pattern := range h.RPC {
		if err := names.CheckPattern(pattern); err != nil {
			k.fail("hooks.rpc", pattern, "a method or a pattern, such as shop.* (%v)", err)
		}
	}
	if h.Timeout >= c.Edge.ConnectTimeout {
		k.fail("hooks.timeout", h.Timeout, "below edge.connect_timeout %s, or clients are closed before the application has answered", textfile.Duration(c.Edge.ConnectTimeout))
	}
	if len(h.Headers) > maxHookHeaders {
		k.fail("hooks.headers", h.Headers[maxHookHeaders], "at most %d", maxHookHeaders)
	}
	for _, name := range h.Headers {
		if http.CanonicalHeaderKey(name) == "Authorization" {
			k.fail("hooks.headers", name, "no Authorization: the node verifies its token, and tells the application the user")
		} else if strings.HasPrefix(http.CanonicalHeaderKey(name), "Hw-") {
			k.fail("hooks.headers", name, "none that begins with Hw-: nodes tell the application by those, and a client could send the same")
		} else if !isHeaderName(name) {
			k.fail("hooks.headers", name, "the name of a header, such as Cookie")
		}
	}
}

// hookWarnings are about what others could read, or do with a cookie.
func (c Config) hookWarnings() []string {
	var all []string
	if u, err := url.Parse(c.Hooks.URL); err == nil && (u.Scheme == "http" || u.Scheme == "grpc") && !isLoopback(u.Hostname()) {
		all = append(all, "hooks.url "+c.Hooks.URL+" without TLS: hooks.token and the cookies of clients cross the network readable; use "+u.Scheme+"s://")
	}
	isCookie := func(name string) bool { return strings.EqualFold(name, "Cookie") }
	if slices.Contains(c.Edge.Origins, "*") && slices.ContainsFunc(c.Hooks.Headers, isCookie) {
		all = append(all, "edge.origins *: hooks.headers has Cookie, so a page of any site connects as the user of the browser; name the pages that may")
	}
	return all
}

// isHeaderName reports whether s is a token, RFC 9110 §5.6.2.
func isHeaderName(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) })
}
