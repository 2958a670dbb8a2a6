package config

import (
	"strings"
	"testing"
	"time"
)

func TestRoutes(t *testing.T) {
	shop := Route{RPC: "shop.*", GRPC: "grpc://127.0.0.1:9000/shop.v1.Shop"}
	with := func(change func(*Route)) []Route {
		r := shop
		change(&r)
		return []Route{r}
	}
	for want, routes := range map[string][]Route{
		"": {shop, {RPC: "billing.pay", NATS: "billing.pay"}, {RPC: "costs.*", NATS: "costs.*"}, {RPC: ">", GRPC: "grpcs://app.example.org:443/all.v1.All/Any"}},
		"routes[0].rpc shop: must be a method such as shop.order":                   with(func(r *Route) { r.RPC = "shop" }),
		"routes[1].rpc shop.order: must come before routes[0] (shop.*)":             {shop, {RPC: "shop.order", GRPC: shop.GRPC}},
		`routes[0].grpc "": must be a URL`:                                          with(func(r *Route) { r.GRPC = "" }),
		"use grpc, or grpcs for TLS":                                                with(func(r *Route) { r.GRPC = "http://127.0.0.1:9000/shop.v1.Shop" }),
		"must include a host and a port":                                            with(func(r *Route) { r.GRPC = "grpc://127.0.0.1/shop.v1.Shop" }),
		"must be the full name of a service":                                        with(func(r *Route) { r.GRPC = "grpc://127.0.0.1:9000" }),
		"routes[0].nats billing.pay: cannot be combined with \"grpc\"":              with(func(r *Route) { r.NATS = "billing.pay" }),
		"routes[0].nats hw.fire.demo.*: must be an application subject":             {{RPC: "a.*", NATS: "hw.fire.demo.*"}},
		"routes[0].nats $JS.API.*: must be an application subject":                  {{RPC: "a.*", NATS: "$JS.API.*"}},
		"routes[0].nats *.pay: must be an application subject":                      {{RPC: "a.*", NATS: "*.pay"}},
		"routes[0].timeout 1h: must be between 10ms and 5m":                         with(func(r *Route) { r.Timeout = time.Hour }),
		"hooks.headers Hw-Claim-role: must not include headers that start with Hw-": nil,
	} {
		c := good()
		if c.Routes = routes; routes == nil {
			c.Hooks.URL, c.Hooks.Headers = "https://app.example.org", []string{"Hw-Claim-role"}
		}
		err := c.Validate()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

// TestRouteFile verifies that a route's descriptor file is found in the configuration
// directory and is read.
func TestRouteFile(t *testing.T) {
	file := writeFile(t, "hawser.yml", "routes:\n  - {rpc: shop.*, grpc: 'grpc://127.0.0.1:9000/shop.v1.Shop', descriptor_file: shop.binpb}")
	if _, err := Load(Sources{Base: good(), File: file}); err == nil || !strings.Contains(err.Error(), "shop.binpb: no such file") {
		t.Errorf("absent: got %v", err)
	}
	c := good()
	c.Routes = []Route{{RPC: "shop.*", GRPC: "grpc://127.0.0.1:9000/shop.v1.Shop", DescriptorFile: writeFile(t, "shop.binpb", "syntax = proto3")}}
	if err := c.CheckFiles(); err == nil || !strings.Contains(err.Error(), "--include_imports") {
		t.Errorf("no descriptors: got %v", err)
	}
}

func TestAuthenticatingRouteWarnsWithoutAnonymousClients(t *testing.T) {
	c := good()
	c.Routes = []Route{{RPC: "login.*", NATS: "login.*", Authenticates: true}}
	for _, anonymous := range []bool{false, true} {
		c.Auth.AllowAnonymous = anonymous
		if got := strings.Join(c.routeWarnings(), "; "); strings.Contains(got, "auth.allow_anonymous") == anonymous {
			t.Errorf("allow_anonymous %v: got the warnings %q", anonymous, got)
		}
	}
}
