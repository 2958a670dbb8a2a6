package rules

import (
	"slices"
	"strings"
	"testing"
)

// sealedGroups are the directories of edge that must not import the cluster or each other.
var sealedGroups = []string{"edge/transport", "edge/auth", "edge/backend", "edge/balancer"}

// optionalParts are the directories of the parts that a node works without.
var optionalParts = []string{"cluster/optional", "edge/optional"}

// clientSupport lists the support packages that the Go SDK shares with the server.
var clientSupport = []string{"proto/support/backoff", "proto/support/mergepatch", "proto/support/wakeup"}

// brokenRule returns the import rule that forbids package from to import package to, or
// "" if the import is allowed. deploy/manual/develop/architecture.md explains the rules.
func brokenRule(from, to string) string {
	top, _, _ := strings.Cut(from, "/")
	switch {
	case within(to, optionalParts...) && !within(from, optionalParts...):
		if !within(from, "edge/node", "edge/cmd", "sim", "tests") {
			return "rule 7: only node, cmd and other optional parts import an optional part"
		}
	case top == "proto" || top == "actors" || top == "cluster":
		if !within(to, "proto", top) {
			return "rule 1: proto imports only proto; actors and cluster import proto, but not each other"
		}
	case within(from, sealedGroups...):
		group := sealedGroups[slices.IndexFunc(sealedGroups, func(g string) bool { return within(from, g) })]
		isTransportToProtocols := group == "edge/transport" && to == "edge/protocols"
		if !within(to, "proto", "actors", "edge/frame", group) && !isTransportToProtocols {
			return "rule 2: transport, auth, backend and balancer import only actors, frame and proto; " +
				"transport also imports protocols"
		}
	case within(from, "edge/optional"):
		if !within(to, "proto", "actors", "edge/frame", "edge/backend", "edge/optional") {
			return "rule 2: an optional part of edge imports only actors, backend, frame, proto and edge/optional"
		}
	case within(from, "edge/protocols"):
		own := strings.Join(strings.SplitN(from+"/", "/", 4)[:3], "/")
		if !within(to, "proto", "actors", "edge/auth", "edge/backend", "edge/protocols/module", own) &&
			to != "edge/protocols" {
			return "rule 6: a protocol imports only actors, auth, backend, module and proto, and no other protocol"
		}
	case within(from, "edge/client", "edge/frame"):
		isServerSupport := within(to, "proto/support") && !within(to, clientSupport...)
		if !within(to, "proto", "edge/frame", "edge/client") || isServerSupport {
			return "rule 3: the client imports only frame and proto, and from proto/support only clientSupport"
		}
	case top == "edge" && !within(from, "edge/cmd"):
		if within(to, "actors", "cluster") && !within(from, "edge/sessions", "edge/observe", "edge/node") {
			return "rule 4: only sessions, observe and node may import both actors and cluster"
		}
		entersNode := within(to, "edge/node") && !within(from, "edge/node")
		if within(to, "sim", "edge/cmd") || entersNode {
			return "rule 5: in edge, only cmd imports node or sim"
		}
	case top == "edge":
		if within(to, "actors") {
			return "rule 4: only sessions, observe and node may import both actors and cluster"
		}
	}
	return ""
}

// TestImportRules checks direct imports. Each rule is closed under the packages that it
// allows, so indirect imports need no check.
func TestImportRules(t *testing.T) {
	for _, f := range sourceFiles(t) {
		if f.test {
			continue
		}
		for _, target := range f.imports {
			to, ours := strings.CutPrefix(target, module+"/")
			switch {
			case !ours:
			case within(to, "tests"):
				// Test support packages, such as natstest, may use testkit.
				if !within(f.dir, "tests", "sim") && !strings.HasSuffix(f.dir, "test") {
					t.Errorf("%s imports %s, which is only for tests", f.path, target)
				}
			case brokenRule(f.dir, to) != "":
				t.Errorf("%s imports %s, which breaks %s", f.path, target, brokenRule(f.dir, to))
			}
		}
	}
}

func TestBrokenRule(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"proto/codec", "actors", "rule 1"},
		{"actors/session", "cluster/ring", "rule 1"},
		{"cluster/fabric", "edge/frame", "rule 1"},
		{"cluster/fabric", "proto/support/ticks", ""},
		{"edge/backend/hooks", "cluster/fabric", "rule 2"},
		{"edge/backend/hooks", "edge/auth", "rule 2"},
		{"edge/backend/hooks", "edge/backend/outbound", ""},
		{"edge/transport/admission", "edge/protocols", ""},
		{"edge/transport", "edge/protocols/pusher", "rule 2"},
		{"edge/protocols/pusher/pusherapi", "edge/protocols/pusher", ""},
		{"edge/protocols/centrifugo", "edge/protocols/pusher", "rule 6"},
		{"edge/protocols", "edge/protocols/pusher", "rule 6"},
		{"edge/protocols/pusher", "cluster/fabric", "rule 6"},
		{"edge/client", "proto/support/ticks", "rule 3"},
		{"edge/client", "actors", "rule 3"},
		{"edge/demo", "cluster/ring", "rule 4"},
		{"edge/cmd/hawser", "actors", "rule 4"},
		{"edge/sessions/place", "cluster/home", ""},
		{"edge/observe/host", "edge/node/config", "rule 5"},
		{"edge/node", "sim/model", "rule 5"},
		{"edge/cmd/hawser", "sim/model", ""},
		{"cluster/presence", "cluster/optional/regions/mesh", "rule 7"},
		{"edge/balancer", "edge/optional/xds", "rule 7"},
		{"edge/observe/metrics", "edge/optional/filter", "rule 7"},
		{"edge/sessions/place", "cluster/optional/forecast", "rule 7"},
		{"cluster/presence", "cluster/regions", ""},
		{"cluster/optional/regions/mesh", "cluster/optional/regions/pairing", ""},
		{"edge/node/federation", "cluster/optional/regions/mesh", ""},
		{"edge/cmd/hawser/internal/cli", "edge/optional/pgoutbox", ""},
		{"sim/soak", "edge/optional/filter/wasmtest", ""},
		{"edge/optional/pgoutbox", "edge/backend/api", ""},
		{"edge/optional/pgoutbox", "cluster/fabric", "rule 2"},
		{"cluster/optional/forecast", "edge/optional/xds", "rule 1"},
	} {
		if got, _, _ := strings.Cut(brokenRule(c.from, c.to), ":"); got != c.want {
			t.Errorf("%s imports %s: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}

// libraries lists third-party libraries with the only packages that may import them. An
// upgrade or a replacement of a library then affects only those packages.
var libraries = []struct {
	roots    []string // import paths, including the packages below them
	packages []string // exactly these packages
}{
	{[]string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb", "github.com/hashicorp/raft-wal"},
		[]string{"cluster/placement"}},
	{
		[]string{"github.com/nats-io"},
		[]string{
			"cluster/fabric", "cluster/fabric/internal/bus", "cluster/fabric/embedded", "cluster/fabric/history",
			"cluster/fabric/journal", "cluster/fabric/leaf", "cluster/fabric/natstest", "cluster/fabric/snapshots",
			"cluster/fabric/state", "cluster/fabric/status", "cluster/fabric/streams", "cluster/fabric/core",
			"cluster/fabric/entry", "cluster/fabric/live", "cluster/fabric/live/catchup", "cluster/fabric/live/republish",
			"cluster/fabric/ordered", "cluster/fabric/fabrictest", "cluster/fabric/lagtest", "cluster/fabric/embedded/private",
			"cluster/fabric/storage", "cluster/fabric/unnumbered", "cluster/fabric/writes",
		},
	},
	{[]string{"github.com/jackc"}, []string{"edge/optional/pgoutbox"}},
	{[]string{"filippo.io/age"}, []string{"cluster/backup"}},
	{[]string{"github.com/asynkron"}, []string{"actors"}},
	// gws trusts its input, so each importer must put a frame.Guard in front of it.
	{[]string{"github.com/lxzan/gws"}, []string{"edge/transport/message", "edge/client"}},
	{
		[]string{"github.com/prometheus"},
		[]string{"edge/observe/metrics", "edge/observe/host", "edge/observe/otlp", "edge/node",
			"edge/node/adminserver", "edge/node/balancing", "edge/node/component", "edge/node/monitors"},
	},
	{
		[]string{"github.com/spf13/cobra", "github.com/spf13/pflag"},
		[]string{
			"edge/cmd/hawser/internal/cli",
			"edge/cmd/hawser/internal/command",
			"edge/cmd/hawser/internal/keys",
			"edge/cmd/hawser/internal/operate",
			"edge/cmd/hawser/internal/remote",
			"edge/cmd/hawser/internal/serve",
			"edge/cmd/hawser/internal/simulate",
		},
	},
	{
		[]string{"go.yaml.in/yaml"},
		[]string{"edge/node/config", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/front",
			"edge/protocols/centrifugo/centrifugoconfig"},
	},
	{[]string{"github.com/pelletier/go-toml"}, []string{"edge/protocols/centrifugo/centrifugoconfig"}},
	{[]string{"github.com/joho/godotenv"}, []string{"edge/protocols/centrifugo/centrifugoconfig"}},
	{[]string{"github.com/golang-jwt", "github.com/MicahParks"}, []string{"edge/auth"}},
	{[]string{"github.com/centrifugal"}, []string{"edge/protocols/centrifugo"}},
	{[]string{"github.com/tetratelabs/wazero"}, []string{"edge/optional/filter/sandbox"}},
	{[]string{"github.com/mholt/acmez"}, []string{"cluster/acme"}},
	{[]string{"github.com/letsencrypt", "github.com/miekg/dns"}, []string{"cluster/acme/acmetest"}},
	{[]string{"github.com/cilium/ebpf"}, []string{"edge/transport/ebpf"}},
	{[]string{"golang.org/x/crypto/chacha20poly1305"}, []string{"edge/transport/tlsrecord"}},
	{[]string{"github.com/quic-go"}, []string{"edge/transport/internal/h3"}},
	{
		[]string{"connectrpc.com"},
		[]string{
			"edge/backend/api", "edge/backend/hooks", "edge/backend/route", "edge/balancer",
			"edge/optional/xds", "edge/observe/otlp",
		},
	},
}

// TestLibraryImports exempts tests, the simulator and the examples, because they use the
// libraries from outside the product.
func TestLibraryImports(t *testing.T) {
	for _, f := range sourceFiles(t) {
		if f.test || within(f.dir, "tests", "sim", "deploy/manual/examples") {
			continue
		}
		for _, target := range f.imports {
			for _, l := range libraries {
				if within(target, l.roots...) && !slices.Contains(l.packages, f.dir) {
					t.Errorf("%s imports %s, which only these packages may import: %s",
						f.path, target, strings.Join(l.packages, ", "))
				}
			}
		}
	}
}
