package tests

import (
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// owned are the packages of others that only some of our rooms may know, so
// that one room is enough to read, or to rewrite, when they change.
var owned = []struct {
	roots []string // import paths, with all below them
	rooms []string // exactly these, not what is below them
	why   string
}{
	{[]string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb", "github.com/hashicorp/raft-wal"},
		[]string{"cluster/placement"}, "consensus is behind placement: nobody else sees a term or a log"},
	{[]string{"github.com/nats-io"},
		[]string{"cluster/fabric", "cluster/fabric/internal/bus", "cluster/fabric/embedded", "cluster/fabric/history", "cluster/fabric/journal", "cluster/fabric/natstest",
			"cluster/fabric/status", "cluster/fabric/streams", "deploy/manual/examples/chat"}, "NATS is behind fabric: a subject is spelled in one place; the tutorial is an application"},
	{[]string{"github.com/asynkron"},
		[]string{"actors"}, "protoactor is behind actors: its traps are written down there"},
	{[]string{"github.com/lxzan/gws"},
		[]string{"edge/transport/message", "edge/client", "sim/bench/bare"}, "gws trusts bytes that only a frame.Guard in front of it checks"},
	{[]string{"github.com/prometheus"},
		[]string{"edge/observe/metrics", "edge/node", "edge/observe/budget", "edge/observe/gauges", "edge/observe/host", "edge/observe/otlp"}, "each metric is listed in METRICS.md: see edge/observe/metrics"},
	{[]string{"github.com/spf13/cobra", "github.com/spf13/pflag"},
		[]string{"edge/cmd/hawser/internal/cli", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/keys", "edge/cmd/hawser/internal/operate",
			"edge/cmd/hawser/internal/remote", "edge/cmd/hawser/internal/serve", "edge/cmd/hawser/internal/simulate", "sim/bench"},
		"flags are parsed by the command only"},
	{[]string{"go.yaml.in/yaml"},
		[]string{"edge/node/config", "edge/node/config/syntax", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/front"}, "the configuration is read by one package only; front checks the files of Envoy"},
	{[]string{"github.com/golang-jwt", "github.com/MicahParks"},
		[]string{"edge/auth", "deploy/manual/examples/chat"}, "tokens are judged by auth only; the tutorial is an application, and signs them"},
	{[]string{"github.com/cilium/ebpf"},
		[]string{"edge/transport/ebpf"}, "programs for the kernel are written in one place, and the node works without them"},
	{[]string{"github.com/quic-go"}, []string{"edge/transport/internal/h3"}, "QUIC is behind h3: to an engine, a stream is a connection"},
	{[]string{"connectrpc.com"},
		[]string{"edge/backend/api", "edge/balancer", "edge/balancer/xds", "edge/backend/hooks", "edge/backend/route", "edge/observe/otlp"}, "gRPC is for applications, balancers and collectors, on ports of their own"},
}

// roomRule says which of our own packages a room may import, and why no more.
type roomRule struct {
	room  string
	allow []string
	why   string
}

// rooms has the rule of each room. The first entry that holds a package
// decides, so the narrow ones come first.
var rooms = []roomRule{
	{"proto", []string{"proto"}, "the wire is below everything: an SDK or another server can take it alone"},
	{"cluster/ring", []string{"proto", "cluster/ring"}, "the ring is a function of its arguments"},
	{"cluster/home", []string{"proto", "cluster/ring", "cluster/home"}, "where a session lives is a function of the ring"},
	{"cluster/health", []string{"proto", "cluster/health"}, "health is a function of its arguments"},
	{"proto/support/conditions", []string{"proto/support/conditions"}, "what is logged is independent of who logs it"},
	{"cluster/fabric/status", []string{"cluster/fabric/status"}, "an error is for all of fabric"},
	{"cluster/fabric/streams", []string{"proto", "proto/support/conditions", "cluster/fabric/status", "cluster/fabric/streams"}, "how a stream is kept does not depend on what it is for"},
	{"cluster/fabric/embedded", []string{"proto", "proto/support/conditions", "proto/support/ticks", "cluster/fabric/status", "cluster/fabric/streams", "cluster/fabric/embedded"},
		"the server inside a node knows neither links nor channels"},
	{"cluster/fabric/internal/bus", []string{"proto", "proto/support/conditions", "cluster/fabric/status", "cluster/fabric/streams", "cluster/fabric/embedded", "cluster/fabric/internal/bus"},
		"the bus carries messages, and knows no channel's history"},
	{"cluster/fabric/journal", []string{"proto", "proto/support/conditions", "cluster/fabric/status", "cluster/fabric/streams", "cluster/fabric/internal/bus", "cluster/fabric/journal", "cluster/fabric/journal/losses"},
		"the journal is one user of the bus, beside the channels"},
	{"cluster/fabric/history", []string{"proto", "proto/support/conditions", "cluster/fabric/status", "cluster/fabric/streams", "cluster/fabric/internal/bus", "cluster/fabric/history"},
		"history reads streams, and follows no channel"},
	{"cluster/fabric/natstest", []string{"tests/testkit"}, "servers for tests know nothing of fabric"},
	{"cluster/fabric", []string{"proto", "proto/support/conditions", "proto/support/ticks", "cluster/fabric"}, "fabric knows NATS and nothing of who listens"},
	{"cluster/tickets", []string{"proto", "proto/support/conditions", "cluster/health", "cluster/ring", "proto/support/ticks", "cluster/tickets"},
		"keys are made from the ring's state, whatever TLS they are for"},
	{"cluster/admin/access", []string{"proto", "cluster/admin/api", "cluster/admin/access"}, "a caller is known by a token or a certificate, whatever it asks for"},
	{"cluster/admin/checkup", []string{"cluster/admin/api", "cluster/admin/checkup"}, "what is wrong is a function of what the endpoint says"},
	{"cluster", []string{"proto", "cluster"}, "the cluster knows neither connections nor sockets"},
	{"actors/session", []string{"proto"}, "the rules of a conversation are a function of its events"},
	{"actors/mailbox", nil, "a queue runs an actor, whatever it is for"},
	{"actors/outbox", []string{"actors/session"}, "an outbox holds bytes for a socket, and knows neither"},
	{"actors/ports/brokertest", []string{"proto", "actors/ports", "tests/testkit"}, "what a broker has to do is the same for each"},
	{"actors/ports", []string{"proto", "actors/outbox", "actors/session"}, "ports are interfaces, whatever implements them"},
	{"actors/internal/recent", []string{"proto", "actors/outbox", "actors/ports"}, "what is remembered of a channel does not depend on its listeners"},
	{"actors/takeover", []string{"actors/ports"}, "which connection is the later one does not depend on what it is"},
	{"actors", []string{"proto", "actors"}, "actors declare the interfaces they need: no NATS, no Raft, no socket"},
	{"edge/frame", []string{"proto", "edge/frame"}, "frames are bytes: client and server share them"},
	{"edge/transport/admission", []string{"proto", "edge/transport/message", "edge/transport/pace", "edge/transport/admission"}, "whether a socket may become a connection is decided before there is a session or another node"},
	{"edge/transport/sse", []string{"proto", "edge/frame", "edge/transport/admission", "edge/transport/sse"}, "a stream is HTTP on one side and frames on the other: an engine serves it as any connection"},
	{"edge/transport/internal/h2/xconnect", nil, "it has to be initialised before net/http"},
	{"edge/transport/internal/h2", []string{"proto", "edge/transport/message", "edge/transport/admission", "edge/transport/internal/h2"}, "a stream of HTTP/2 is a connection to an engine, as any other"},
	{"edge/transport/internal/h3", []string{"edge/transport/admission", "edge/transport/internal/h2", "edge/transport/internal/h3"}, "QUIC brings streams, which are served as those of HTTP/2"},
	{"edge/transport/message", []string{"proto", "actors", "edge/frame", "edge/transport/message"}, "messages are made of bytes: sockets, their limits and other nodes are of edge"},
	{"edge/transport/ebpf", []string{"proto"}, "the kernel names sockets, and knows no session"},
	{"edge/transport/tcp", []string{"actors/outbox", "edge/transport/tcp"}, "a socket carries bytes, whatever they are"},
	{"edge/transport/internal/relay", []string{"proto", "edge/transport/internal/trunk", "edge/transport/internal/relay"}, "two nodes agree on a client before its bytes flow: what those are is of edge"},
	{"edge/client/httpstream", []string{"proto", "edge/frame"}, "a stream is a connection, whatever the client says on it"},
	{"edge/client/machine", []string{"proto"}, "the life of a client is a function of its events"},
	{"edge/client", []string{"proto", "edge/frame", "edge/client"}, "an SDK must not bring the server along"},
	{"edge/auth", []string{"proto", "actors", "edge/auth"}, "auth implements two interfaces of actors, and knows no socket"},
	{"edge/backend/api", []string{"proto", "proto/support/spell", "edge/backend/api"}, "the API for applications declares what it needs of the cluster"},
	{"edge/backend/webhook", []string{"proto", "proto/support/ticks", "edge/backend/outbound", "edge/backend/webhook"}, "webhooks declare what they need of the journal, and know neither NATS nor the cluster"},
	{"edge/observe/rtt", []string{"proto", "actors/outbox", "edge/frame", "edge/observe/rtt"}, "a round trip is bytes and a time, whatever it says of a node"},
	{"edge/observe/traffic", []string{"proto", "proto/support/ticks", "edge/observe/traffic"}, "a curve is made of numbers, whatever counts them"},
	{"edge/demo", []string{"proto", "edge/client/js", "edge/demo"}, "a page is static files"},
	{"sim/bench/stamp", nil, "a stamp is bytes"},
	{"sim/bench/bare", []string{"proto", "edge/frame", "sim/bench/server"}, "a bare server has the wire in common with hawser, and nothing else"},
	{"sim/bench/server", []string{"proto/support/ticks"}, "a measured server is a process with an admin endpoint, whatever the load is"},
	{"sim/bench", []string{"proto", "cluster/fabric", "proto/support/ticks", "edge/frame", "edge/client", "proto/support/freeport", "sim/bench"},
		"bench is a client and an application: it measures any hawser from outside"},
	{"edge/backend/outbound", []string{"proto", "proto/support/ticks", "edge/backend/outbound"}, "the transport to applications knows HTTP and nothing about its callers"},
	{"edge/backend/hooks", []string{"proto", "actors", "edge/backend/hooks", "edge/backend/outbound"}, "hooks implement an interface of actors, and know no socket"},
	{"edge/backend/route", []string{"proto", "actors", "proto/support/spell", "edge/backend/outbound", "edge/backend/route"}, "routes implement an interface of actors, and know no socket"},
	{"edge/observe/otlp", []string{"proto", "actors", "edge/backend/outbound"}, "telemetry sends what others count and time"},
	{"edge/node/config", []string{"proto", "cluster/admin", "cluster/fabric", "cluster/membership", "cluster/placement", "edge/backend/api", "edge/auth", "edge/backend/hooks", "edge/node/config", "edge/backend/route", "proto/support/spell", "edge/observe/otlp", "edge/backend/webhook"},
		"the configuration is data: it takes defaults and checks of the packages that it configures, and opens nothing"},
	{"edge/node/config/syntax", nil, "a format is text, whatever it sets"},
	{"edge/sessions/place", []string{"proto", "cluster", "actors", "edge"},
		"the ring decides where a session lives, and sockets, tokens and balancers are told"},
	{"edge/sessions/evacuate", []string{"proto", "cluster", "actors"}, "an evacuation invites clients to move, and knows no socket"},
	{"edge/node/events", []string{"proto"}, "an event is shown, whatever has seen it"},
	{"edge/node/streams", []string{"proto", "cluster", "edge/transport/sse"}, "a command finds its event stream by the ring and NATS, and knows no actor"},
	{"edge/node/webhooks", []string{"proto", "cluster", "edge/backend/webhook"}, "webhooks meet the journal, the fabric and operators here, and know no client"},
	{"edge/observe/budget", []string{"proto", "proto/support/conditions", "proto/support/ticks"}, "goroutines are the runtime's, whatever they are for"},
	{"edge/observe/memory", []string{"proto/support/ticks"}, "memory is the runtime's, whatever fills it"},
	{"edge/sessions/registry", []string{"proto", "cluster", "actors", "edge/node/config", "edge/sessions/follow", "edge/observe/traffic"}, "the registry asks actors and fabric about sessions, and knows no socket"},
	{"edge/sessions/follow", []string{"proto", "actors"}, "what happens to clients is known to the actors"},
	{"edge/observe/host", []string{"proto", "cluster", "edge/node/config"}, "certificates, clock and disks are of the machine, whatever runs there; lost clients are in the journal"},
	{"edge/node/trust", []string{"proto", "cluster/peer", "edge/node/config"}, "TLS is made of files"},
	{"edge/observe/gauges", []string{"proto", "cluster", "actors", "edge/observe/rtt", "edge/backend/webhook"}, "a gauge reads figures, and changes nothing"},
	{"edge/node/offline", []string{"proto", "cluster"}, "files of a node that does not run need none of its parts"},
	{"edge/node", []string{"proto", "cluster", "actors", "edge", "deploy"}, "node wires everything, and serves the runbook"},
	{"edge/cmd/hawser/internal/show", nil, "how text is shown does not depend on what it says"},
	{"edge/cmd/hawser/internal/command", []string{"proto", "proto/support/spell", "edge/node/config", "edge/cmd/hawser/internal/show"},
		"what all commands share knows none of them, and no cluster"},
	{"edge/cmd/hawser/internal/remote", []string{"proto", "cluster/admin", "edge/node/config", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/show"},
		"commands reach a cluster by its admin endpoint only"},
	{"edge/cmd/hawser/internal/keys", []string{"proto", "cluster/admin", "edge/backend/api", "edge/auth", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/remote",
		"edge/cmd/hawser/internal/show", "edge/node/config", "edge/node/offline", "proto/support/spell", "edge/backend/webhook"}, "a key is made without a node; only join tokens are the cluster's"},
	{"edge/cmd/hawser/internal/operate", []string{"proto", "cluster/admin", "cluster/ring", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/remote",
		"edge/cmd/hawser/internal/show", "edge/node/offline"}, "people look after a cluster by its admin endpoint, or by files of a node that does not run"},
	{"edge/cmd/hawser/internal/serve", []string{"proto", "edge/cmd/hawser/internal/command", "edge/cmd/hawser/internal/remote", "edge/node", "proto/support/freeport"},
		"a service starts nodes, and knows none of their parts"},
	{"edge/cmd/hawser/internal/simulate", []string{"proto", "cluster/ring", "edge/cmd/hawser/internal/command", "edge/node/config", "proto/support/spell", "sim"},
		"simulations run without a cluster"},
	{"edge/cmd", []string{"proto", "edge", "cluster/admin", "cluster/ring", "sim"},
		"the command is thin: node wires, the admin client is plain HTTP about rings, and sim runs without a node"},
	{"edge", []string{"proto", "actors", "edge"}, "edge knows sockets and actors, and no NATS or Raft"},
	{"deploy", []string{"deploy"}, "deploy is files"},
	{"sim", []string{"proto", "cluster", "actors", "edge", "sim"}, "sim runs production code"},
	{"tests", []string{"proto", "cluster", "actors", "edge", "sim", "tests"}, "tests may use everything"},
}

// TestOwnedImports keeps the packages of others where they belong. Tests may
// use real parts, and sim and tests are made of them.
func TestOwnedImports(t *testing.T) {
	for _, f := range harness.Source(t) {
		if f.Test || harness.Within(f.Room(), "tests", "sim") {
			continue
		}
		for _, target := range f.Imports {
			for _, o := range owned {
				if harness.Within(target, o.roots...) && !slices.Contains(o.rooms, f.Room()) {
					t.Errorf("%s imports %s: want it in %s only, as %s", f.Path, target, strings.Join(o.rooms, ", "), o.why)
				}
			}
		}
	}
}

// TestRoomImports keeps the arrows between our rooms. It looks at direct
// imports; as each room's are closed, so is all that it reaches.
func TestRoomImports(t *testing.T) {
	for _, f := range harness.Source(t) {
		if f.Test {
			continue
		}
		i := slices.IndexFunc(rooms, func(r roomRule) bool { return harness.Within(f.Room(), r.room) })
		if i < 0 {
			t.Errorf("%s: want a room in the table of this test for it", f.Path)
			continue
		}
		for _, target := range f.Imports {
			own, ours := strings.CutPrefix(target, harness.Module+"/")
			if ours && !harness.Within(own, rooms[i].allow...) {
				t.Errorf("%s imports %s: want only %s, as %s", f.Path, target, strings.Join(rooms[i].allow, ", "), rooms[i].why)
			}
		}
	}
}

// TestOneWiring keeps the place where actors meet the cluster to one.
func TestOneWiring(t *testing.T) {
	actors, cluster := map[string]bool{}, map[string]bool{}
	for _, f := range harness.Source(t) {
		if f.Test || harness.Within(f.Room(), "tests", "sim") {
			continue
		}
		for _, target := range f.Imports {
			actors[f.Room()] = actors[f.Room()] || harness.Within(target, harness.Module+"/actors")
			cluster[f.Room()] = cluster[f.Room()] || harness.Within(target, harness.Module+"/cluster")
		}
	}
	for _, room := range slices.Sorted(maps.Keys(actors)) {
		if actors[room] && cluster[room] && !harness.Within(room, "edge/node") {
			t.Errorf("%s imports both actors and cluster: want that of edge/node and below only", room)
		}
	}
}

// quiet are the rooms that must not tick, sleep, talk or be random
// by themselves: time and randomness are arguments, so that a test, and the
// simulator, decide about them.
var quiet = []struct {
	where string // a room
	pure  bool   // also no goroutine and no lock: a function of its arguments
}{
	{"actors", false},
	{"actors/session", true},
	{"cluster/ring", true},
	{"cluster/health", true},
	{"cluster/home", true},
	{"cluster/membership/rules.go", true},
	{"edge/client/machine", true},
	{"sim", false},
	{"proto/cause", true},
	{"proto/codec", true},
	{"proto/names", true},
}

// excused are the rooms of sim that run production code as it is, with its
// timers and sockets, in the virtual time of a synctest bubble or for real; and
// sim/stack/det, which reads the sources of Go's own library.
var excused = []string{"sim/stack/network", "sim/stack", "sim/chaos", "sim/driver", "sim/clients", "sim/stack/det"}

// loudImports talk to the world. encoding/… and the like are fine.
var loudImports = []string{"net", "os", "syscall", "golang.org/x/sys", "golang.org/x/net", "plugin", "log"}

// harmless are packages below loudImports that only compute.
var harmless = []string{"net/url", "net/netip", "log/slog"}

// clocks are the functions of package time that read or wait for the clock.
var clocks = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// sources are the names of math/rand that make or name a generator; all else
// in it draws from the global one.
var sources = []string{"New", "NewPCG", "NewChaCha8", "NewSource", "NewZipf", "Rand", "Source", "Source64", "PCG", "ChaCha8", "Zipf"}

// impureImports are what only code with more than one goroutine needs.
var impureImports = []string{"sync", "context", "crypto/rand", "math/rand", "math/rand/v2"}

func TestQuiet(t *testing.T) {
	for _, f := range harness.Source(t) {
		if f.Test || harness.Within(f.Room(), excused...) {
			continue
		}
		for _, q := range quiet {
			if harness.Within(f.Room(), q.where) {
				checkQuiet(t, f, q.pure)
			}
		}
	}
}

func checkQuiet(t *testing.T, f *harness.SourceFile, pure bool) {
	for _, target := range f.Imports {
		if harness.Within(target, loudImports...) && !slices.Contains(harmless, target) || target == "crypto/rand" {
			t.Errorf("%s imports %s: want what it needs of it as an argument", f.Path, target)
		}
		if pure && slices.Contains(impureImports, target) {
			t.Errorf("%s imports %s: want a function of its arguments here", f.Path, target)
		}
	}
	f.Uses(func(pkg, name string, _ token.Pos) {
		switch {
		case pkg == "time" && slices.Contains(clocks, name):
			t.Errorf("%s uses time.%s: want a Clock, or the time as an argument", f.Path, name)
		case harness.Within(pkg, "math/rand") && !slices.Contains(sources, name):
			t.Errorf("%s uses rand.%s, which is global: want a *rand.Rand", f.Path, name)
		case pure && name == "go" && pkg == "":
			t.Errorf("%s starts a goroutine: want a function of its arguments here", f.Path)
		}
	})
}

// TestNoSleep: a test that sleeps is slow on a fast machine and wrong on a slow
// one. Wait for a condition.
func TestNoSleep(t *testing.T) { forbidInTests(t, "time", "Sleep", "a wait for a condition") }

// TestBubbles: synctest.Test on several processors crashes the race detector now and then.
func TestBubbles(t *testing.T) { forbidInTests(t, "testing/synctest", "Test", "testkit.Bubble") }

// forbidInTests fails for each use of a package's function in a test file.
func forbidInTests(t *testing.T, from, function, want string) {
	t.Helper()
	for _, f := range harness.Source(t) {
		if !f.Test {
			continue
		}
		f.Uses(func(pkg, name string, _ token.Pos) {
			if pkg == from && name == function {
				t.Errorf("%s calls %s.%s: want %s", f.Path, from, function, want)
			}
		})
	}
}

// TestLeakChecks: where code starts goroutines, the package's tests fail when one is left
// after them.
func TestLeakChecks(t *testing.T) {
	starts, tested, checked := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, f := range harness.Source(t) {
		if f.Test {
			tested[f.Room()] = true
			f.Uses(func(pkg, name string, _ token.Pos) {
				if name == "Run" && pkg == harness.Module+"/tests/testkit" || name == "RunTests" {
					checked[f.Room()] = true
				}
			})
			continue
		}
		ast.Inspect(f.Syntax, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				starts[f.Room()] = true
			case *ast.SelectorExpr:
				starts[f.Room()] = starts[f.Room()] || n.Sel.Name == "Go" // of a sync.WaitGroup
			}
			return true
		})
	}
	for _, room := range slices.Sorted(maps.Keys(starts)) {
		if starts[room] && tested[room] && !checked[room] {
			t.Errorf("%s starts goroutines: want a TestMain with testkit.Run", room)
		}
	}
}

// topLevel is all that the root holds, apart from dotfiles and what .gitignore
// names.
var topLevel = []string{"actors", "cluster", "edge", "proto", "sim", "deploy", "tests",
	"go.mod", "go.sum", "Taskfile.yml", "README.md", "LICENSE", "CHANGELOG.md"}

func TestTopLevel(t *testing.T) {
	ignored := harness.MustRead(t, harness.FromRoot(".gitignore"))
	patterns := strings.Fields(ignored)
	entries, err := os.ReadDir(harness.FromRoot("."))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || slices.Contains(topLevel, e.Name()) || isIgnored(patterns, e.Name()) {
			continue
		}
		t.Errorf("top level has %s: want %s", e.Name(), strings.Join(topLevel, " "))
	}
}

// isIgnored reads as much of .gitignore's language as ours uses.
func isIgnored(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		match, err := filepath.Match(strings.Trim(p, "/"), name)
		return err == nil && match
	})
}
