package rules

import (
	"slices"
	"strings"
	"testing"
)

// deterministic lists the code that must not read the clock, sleep, perform I/O or use
// global randomness. It receives time and randomness as arguments, so that tests and the
// simulator control them.
var deterministic = []struct {
	path string // a directory or a file
	pure bool   // goroutines and locks are forbidden too
}{
	{"actors", false},
	{"actors/session", true},
	{"cluster/optional/anomaly/detector.go", true},
	{"cluster/optional/anomaly/series.go", true},
	{"cluster/optional/forecast/model.go", true},
	{"cluster/optional/forecast/report.go", true},
	{"cluster/ring", true},
	{"cluster/health", true},
	{"cluster/home", true},
	{"cluster/membership/rules.go", true},
	{"edge/client/machine", true},
	{"edge/client/replica", true},
	{"sim", false},
	{"proto/cause", true},
	{"proto/codec", true},
	{"proto/names", true},
	{"proto/support/backoff", true},
	{"proto/support/mergepatch", true},
	{"proto/support/statemap", true},
}

// exempt lists the packages of sim that run unmodified production code with its timers
// and sockets, either in virtual time or in real time.
var exempt = []string{"sim/stack", "sim/chaos", "sim/driver", "sim/clients", "sim/bench", "sim/soak", "sim/testbed"}

// ioImports perform I/O, except for the packages in harmlessImports.
var (
	ioImports = []string{
		"net", "os", "syscall", "golang.org/x/sys", "golang.org/x/net", "plugin", "log", "crypto/rand",
	}
	harmlessImports = []string{"net/url", "net/netip", "log/slog"}
)

// impureImports are needed only by concurrent or random code.
var impureImports = []string{"sync", "context", "math/rand", "math/rand/v2"}

// clockFunctions are the functions of package time that read or wait for the clock.
var clockFunctions = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}

// generatorNames are the names in math/rand that do not use the global generator.
var generatorNames = []string{
	"New", "NewPCG", "NewChaCha8", "NewSource", "NewZipf", "Rand", "Source", "Source64", "PCG", "ChaCha8", "Zipf",
}

func TestDeterminism(t *testing.T) {
	for _, d := range deterministic {
		checked := 0
		for _, f := range sourceFiles(t) {
			isExempt := within(f.dir, exempt...) || f.dir == "sim" // the public package starts the hawser command
			if !f.test && within(f.path, d.path) && !isExempt && !strings.HasSuffix(f.path, ".pb.go") {
				checkDeterminism(t, f, d.pure)
				checked++
			}
		}
		if checked == 0 {
			t.Errorf("%s has no source files; update the table", d.path)
		}
	}
}

func checkDeterminism(t *testing.T, f *sourceFile, pure bool) {
	for _, target := range f.imports {
		if within(target, ioImports...) && !slices.Contains(harmlessImports, target) {
			t.Errorf("%s imports %s, but must not perform I/O; pass the dependency as an argument", f.path, target)
		}
		if pure && slices.Contains(impureImports, target) {
			t.Errorf("%s imports %s, but must contain only pure functions", f.path, target)
		}
	}
	f.visitUses(func(pkg, name string) {
		switch {
		case pkg == "time" && slices.Contains(clockFunctions, name):
			t.Errorf("%s uses time.%s; use a Clock, or pass the time as an argument", f.path, name)
		case within(pkg, "math/rand") && !slices.Contains(generatorNames, name):
			t.Errorf("%s uses the global generator through rand.%s; use a *rand.Rand", f.path, name)
		case pure && name == "go" && pkg == "":
			t.Errorf("%s starts a goroutine, but must contain only pure functions", f.path)
		}
	})
}
