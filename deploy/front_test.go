package deploy

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// envoy holds the parts of an Envoy configuration that the tests inspect.
type envoy struct {
	StaticResources struct {
		Listeners []struct {
			FilterChains []struct {
				Filters []struct {
					TypedConfig struct {
						StreamIdleTimeout time.Duration `yaml:"stream_idle_timeout"`
						RouteConfig       struct {
							VirtualHosts []struct {
								Routes []struct {
									Route struct {
										Cluster    string
										HashPolicy []struct {
											Header struct {
												HeaderName   string `yaml:"header_name"`
												RegexRewrite struct {
													Pattern      struct{ Regex string }
													Substitution string
												} `yaml:"regex_rewrite"`
											}
										} `yaml:"hash_policy"`
									}
								}
							} `yaml:"virtual_hosts"`
						} `yaml:"route_config"`
					} `yaml:"typed_config"`
				}
			} `yaml:"filter_chains"`
		}
		Clusters []struct {
			Name             string
			LBPolicy         string `yaml:"lb_policy"`
			RingHashLBConfig struct {
				HashFunction string `yaml:"hash_function"`
				Minimum      int    `yaml:"minimum_ring_size"`
				Maximum      int    `yaml:"maximum_ring_size"`
			} `yaml:"ring_hash_lb_config"`
			LoadAssignment struct {
				Endpoints []struct {
					LBEndpoints []struct {
						Weight   int `yaml:"load_balancing_weight"`
						Metadata struct {
							FilterMetadata map[string]map[string]string `yaml:"filter_metadata"`
						}
					} `yaml:"lb_endpoints"`
				}
			} `yaml:"load_assignment"`
		}
	} `yaml:"static_resources"`
}

func loadEnvoy(t *testing.T) envoy {
	t.Helper()
	var e envoy
	if err := yaml.Unmarshal([]byte(read(t, "front/envoy.yaml")), &e); err != nil {
		t.Fatal(err)
	}
	return e
}

// TestEnvoyHasTheRing verifies that the Envoy example matches the default placement ring of a
// three-node cluster. Tests in cluster/ring verify that both rings map each key to the same node.
func TestEnvoyHasTheRing(t *testing.T) {
	state := &clusterv1.State{Config: &clusterv1.RingConfig{PointsPerWeight_100: ring.DefaultPointsPerWeight100}}
	for n := 1; n <= 3; n++ {
		state.Nodes = append(state.Nodes, &clusterv1.Node{Id: fmt.Sprintf("node-%d", n), Weight: 100, HealthPermille: 1000,
			State: clusterv1.NodeState_NODE_STATE_ACTIVE})
	}
	view := ring.NewView(state)
	home := loadEnvoy(t).StaticResources.Clusters[0]
	points := map[string]int{}
	sum := 0
	for _, endpoint := range home.LoadAssignment.Endpoints[0].LBEndpoints {
		points[endpoint.Metadata.FilterMetadata["envoy.lb"]["hash_key"]] = endpoint.Weight
		sum += endpoint.Weight
	}
	for _, id := range view.Ring.Nodes() {
		if got, want := points[id], view.Ring.Points(id); got != want {
			t.Errorf("load_balancing_weight of %s is %d: want its %d points", id, got, want)
		}
	}
	ringSize := home.RingHashLBConfig
	if home.LBPolicy != "RING_HASH" || ringSize.HashFunction != "XX_HASH" || ringSize.Minimum != sum || ringSize.Maximum != sum {
		t.Errorf("got %s with %+v, want RING_HASH by XX_HASH and both sizes %d", home.LBPolicy, ringSize, sum)
	}
}

// TestEnvoyHashesTheKey verifies that Envoy hashes the same key as the placement ring.
func TestEnvoyHashesTheKey(t *testing.T) {
	config := loadEnvoy(t).StaticResources.Listeners[0].FilterChains[0].Filters[0].TypedConfig
	header := config.RouteConfig.VirtualHosts[0].Routes[0].Route.HashPolicy[0].Header
	if header.HeaderName != ":path" {
		t.Fatalf("got header %q, want the path", header.HeaderName)
	}
	pattern := regexp.MustCompile(header.RegexRewrite.Pattern.Regex) // Go and Envoy both use RE2 syntax.
	substitution := strings.NewReplacer(`\1`, "${1}", `\2`, "${2}").Replace(header.RegexRewrite.Substitution)
	for _, path := range []string{"/ws/acme?session=abc", "/ws/acme?x=1&session=abc", "/ws/acme?session=abc&x=1", "/ws/acme?mysession=no&session=abc&y=2", "/ws/acme/room/1?session=abc"} {
		u, err := url.Parse(path)
		if err != nil {
			t.Fatal(err)
		}
		want := ring.KeyText(strings.Split(u.Path, "/")[2], u.Query().Get("session"))
		if got := pattern.ReplaceAllString(path, substitution); got != want {
			t.Errorf("%s: Envoy hashes %q, want %q", path, got, want)
		}
	}
}

// TestFrontTimeouts verifies that the idle timeout in each load balancer example equals
// edge.balancer_timeout in hawser-cluster.yml. Loading that file fails if the timeout is too short.
func TestFrontTimeouts(t *testing.T) {
	text := read(t, clusterFile)
	cfg, err := loadCluster(t, text, nodeEnv(t, text))
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("%.0fs", cfg.Edge.BalancerTimeout.Seconds())
	for file, setting := range map[string]string{"haproxy.cfg": `timeout tunnel (\w+)`, "nginx.conf": `proxy_(?:read|send)_timeout (\w+)`, "envoy.yaml": `stream_idle_timeout: (\w+)`} {
		found := regexp.MustCompile(setting).FindAllStringSubmatch(read(t, "front/"+file), -1)
		if len(found) == 0 || slices.ContainsFunc(found, func(m []string) bool { return m[1] != want }) {
			t.Errorf("front/%s: %q, want %s as balancer_timeout of %s", file, found, want, clusterFile)
		}
	}
}
