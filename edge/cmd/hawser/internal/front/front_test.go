package front

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the files in deploy/front")

// three returns the three-node plan from which deploy/front is generated.
func three() Plan {
	p := Plan{Clients: 8080, State: 8091, Timeout: 75 * time.Second, Proxy: true}
	for _, id := range []string{"1", "2", "3"} {
		p.Nodes = append(p.Nodes, Node{ID: "node-" + id, Host: "10.0.0." + id, Percent: 100, Points: 160})
	}
	return p
}

var times = Times{Ping: 25 * time.Second, Pong: 10 * time.Second, Cut: 75 * time.Second}

// TestShipped compares deploy/front with the output for three nodes.
func TestShipped(t *testing.T) {
	for kind, file := range map[string]string{"haproxy": "haproxy.cfg", "nginx": "nginx.conf", "envoy": "envoy.yaml", "envoy-xds": "envoy-xds.yaml"} {
		var got strings.Builder
		if err := Write(&got, kind, three()); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join("../../../../../deploy/front", file)
		if *rewrite {
			if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got.String() != string(want) {
			t.Errorf("%s is not what hawser front %s writes: run go test ./edge/cmd/hawser/internal/front -rewrite", path, kind)
		}
		if found, err := Check(kind, got.String(), times); err != nil || found != nil {
			t.Errorf("%s: got %v, %v", kind, found, err)
		}
	}
}

// TestWeights verifies that nodes that accept no clients are excluded, unless no node
// accepts clients.
func TestWeights(t *testing.T) {
	p := three()
	p.Nodes[1].Percent, p.Nodes[1].Points = 50, 80
	p.Nodes[2].Percent, p.Nodes[2].Points = 0, 0
	p.Nodes[2].Host = "fd00::3"
	var nginx, envoy, haproxy strings.Builder
	for kind, w := range map[string]*strings.Builder{"nginx": &nginx, "envoy": &envoy, "haproxy": &haproxy} {
		if err := Write(w, kind, p); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		nginx.String():   "server 10.0.0.2:8080 weight=50 max_fails=3",
		haproxy.String(): "server node-3 [fd00::3]:8080 tcp-ut 15s\n",
		envoy.String():   "minimum_ring_size: 240, maximum_ring_size: 240",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
	if !strings.Contains(nginx.String(), "server [fd00::3]:8080 down max_fails") || strings.Contains(envoy.String(), "node-3") {
		t.Errorf("node-3 takes no clients; got\n%s\n%s", nginx.String(), envoy.String())
	}
	for i := range p.Nodes {
		p.Nodes[i].Percent, p.Nodes[i].Points = 0, 0
	}
	nginx.Reset()
	envoy.Reset()
	if err := Write(&nginx, "nginx", p); err != nil || strings.Contains(nginx.String(), "down max_fails") {
		t.Errorf("all nodes are down: %v", err)
	}
	if err := Write(&envoy, "envoy", p); err != nil || !strings.Contains(envoy.String(), "node-3") {
		t.Errorf("no nodes: %v", err)
	}
}

// TestRefused verifies that node IDs and addresses cannot inject configuration directives.
func TestRefused(t *testing.T) {
	for _, tt := range []struct {
		id, host, want string
	}{
		{"node 1", "10.0.0.1", "the ID must consist of"},
		{"node-1", "10.0.0.1; include /etc/passwd", "must be an IP address or a host name"},
		{"node-1", "a\nserver evil 10.0.0.9:1", "must be an IP address or a host name"},
		{"node-1", "", "must be an IP address or a host name"},
	} {
		for _, kind := range Kinds {
			err := Write(new(strings.Builder), kind, Plan{Nodes: []Node{{ID: tt.id, Host: tt.host}}})
			if err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%q at %q: got %v, want %s", tt.id, tt.host, err, tt.want)
			}
		}
	}
	if err := Write(new(strings.Builder), "haproxy", Plan{}); err == nil {
		t.Error("no nodes: want an error")
	}
	if err := Write(new(strings.Builder), "apache", three()); err == nil || !strings.Contains(err.Error(), "haproxy, nginx, envoy") {
		t.Errorf("got %v", err)
	}
}

func TestCheck(t *testing.T) {
	const upgrades = "upgrade_configs: [{upgrade_type: websocket}]\n"
	const site = "proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade; proxy_set_header Host $http_host;\n"
	for name, tt := range map[string]struct {
		kind, text string
		want       []string
	}{
		"haproxy cuts what is healthy": {"haproxy", "defaults\n  timeout tunnel 30s # not 75s\n", []string{"line 2: timeout tunnel 30s disconnects healthy clients: it must be greater than edge.ping_interval (25s)"}},
		"haproxy, in milliseconds":     {"haproxy", "timeout  tunnel 60000", []string{"line 1: timeout tunnel 1m0s is less than edge.balancer_timeout (1m15s)"}},
		"haproxy, of the handshake":    {"haproxy", "timeout client 30s\ntimeout server 2m", []string{"line 1: timeout client 30s disconnects"}},
		"haproxy, none":                {"haproxy", "listen all", []string{"no idle timeout is set"}},
		"haproxy, a good one":          {"haproxy", "timeout client 30s\ntimeout tunnel 1h", nil},
		"haproxy, no time":             {"haproxy", "timeout tunnel soon", []string{"line 1: timeout tunnel soon: must be a duration such as 75s"}},
		"nginx by its defaults":        {"nginx", site, []string{"proxy_read_timeout (not set) 1m0s is less", "proxy_send_timeout (not set) 1m0s is less"}},
		"nginx, a good one":            {"nginx", site + "proxy_read_timeout 1h30m; proxy_send_timeout 3600;", nil},
		"nginx for web pages":          {"nginx", "proxy_read_timeout 1d; proxy_send_timeout 1d; location / { proxy_pass http://nodes; }", []string{"Upgrade", "Connection upgrade", "proxy_http_version", "Host $http_host"}},
		"nginx, commented out":         {"nginx", site + "proxy_read_timeout 1d;\n#proxy_send_timeout 1d;", []string{"proxy_send_timeout (not set)"}},
		"haproxy repeats a POST":       {"haproxy", "timeout tunnel 1h\nretry-on conn-failure 503", []string{"disable-l7-retry"}},
		"nginx repeats a POST":         {"nginx", site + "proxy_read_timeout 1d; proxy_send_timeout 1d; proxy_next_upstream error non_idempotent;", []string{"remove non_idempotent"}},
		"envoy with default limits":    {"envoy", upgrades + "static_resources: {clusters: [{name: a}]}", []string{"cluster a accepts at most 1024"}},
		"envoy with one limit raised": {"envoy", upgrades + "static_resources: {clusters: [{name: a, circuit_breakers: {thresholds: [{priority: HIGH, max_requests: 9999}, {max_connections: 9999}]}}]}",
			[]string{"raise max_pending_requests, max_requests in"}},
		"envoy with another application": {"envoy", upgrades + "routes: [{match: {prefix: /ws/}, route: {cluster: a}}, {match: {prefix: /}, route: {cluster: b}}]\nstatic_resources: {clusters: [{name: a}, {name: b}]}",
			[]string{"cluster a "}},
		"envoy by its defaults":         {"envoy", "upgrade_configs: [{upgrade_type: websocket}]", nil},
		"envoy, too short, no upgrades": {"envoy", "a: {stream_idle_timeout: 20s}", []string{"WebSocket upgrades fail", "line 1: stream_idle_timeout 20s disconnects"}},
	} {
		found, err := Check(tt.kind, tt.text, times)
		if err != nil {
			t.Fatal(err)
		}
		if len(found) != len(tt.want) || !slices.EqualFunc(found, tt.want, func(f Finding, want string) bool { return strings.Contains(f.String(), want) }) {
			t.Errorf("%s: got %v, want %q", name, found, tt.want)
		}
	}
	if _, err := Check("apache", "", times); err == nil {
		t.Error("want an error for a balancer that is not known")
	}
}
