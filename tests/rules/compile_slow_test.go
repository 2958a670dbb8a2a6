//go:build slow

package rules

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestHiddenTypes verifies that widely used types do not lead to types with much generic code. See
// "Compilation time" in deploy/manual/develop/contributing.md.
func TestHiddenTypes(t *testing.T) {
	const natsServer = "github.com/nats-io/nats-server/v2/server.Server"
	lookUp := newTypeFinder(t, "hawser/sim/testbed")
	for _, c := range []struct {
		from, to    string
		isReachable bool
	}{
		{"hawser/cluster/fabric/embedded.Server", natsServer, true}, // proves that the search works
		{"hawser/cluster/fabric.Fabric", natsServer, false},
		{"hawser/cluster/membership.Member", natsServer, false},
		{"hawser/edge/node/machine.Host", natsServer, false},
		{"hawser/sim/testbed.Cluster", natsServer, false},
		{"hawser/edge/node/config.Config", "hawser/edge/backend/api.Server", false},
		{"hawser/edge/node/config.Config", "hawser/edge/backend/hooks.Client", false},
		{"hawser/edge/node/config.Config", "hawser/edge/backend/webhook.candidate", false},
	} {
		path, found := findPath(lookUp(c.from), lookUp(c.to).String(), map[string]bool{})
		if found != c.isReachable {
			t.Errorf("%s leads to %s: got %v, want %v\n%s", c.from, c.to, found, c.isReachable, path)
		}
	}
}

// newTypeFinder compiles a package, and returns a function that finds a type in it or in its
// dependencies by its qualified name.
func newTypeFinder(t *testing.T, top string) func(name string) types.Type {
	t.Helper()
	list := exec.Command("go", "list", "-export", "-deps", "-f={{.ImportPath}} {{.Export}}", top)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	return func(name string) types.Type {
		dot := strings.LastIndex(name, ".")
		p, err := packages.Import(name[:dot])
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		object := p.Scope().Lookup(name[dot+1:])
		if object == nil {
			t.Fatalf("type %s does not exist", name)
		}
		return object.Type()
	}
}

// findPath follows what the compiler reads when it imports a type: fields, method signatures and type
// arguments. It returns the named types that lead to the target, one per line.
func findPath(from types.Type, target string, seen map[string]bool) (path string, found bool) {
	var next []types.Type
	switch from := types.Unalias(from).(type) {
	case *types.Named:
		name := from.String()
		if name == target || seen[name] {
			return name, name == target
		}
		seen[name], path = true, name+"\n"
		next = append(next, from.Underlying())
		for argument := range from.TypeArgs().Types() {
			next = append(next, argument)
		}
		for method := range from.Methods() {
			next = append(next, method.Type())
		}
	case *types.Interface:
		for method := range from.Methods() {
			next = append(next, method.Type())
		}
	case *types.Struct:
		for field := range from.Fields() {
			next = append(next, field.Type())
		}
	case *types.Tuple:
		for variable := range from.Variables() {
			next = append(next, variable.Type())
		}
	case *types.Signature:
		next = append(next, from.Params(), from.Results())
	case *types.Map:
		next = append(next, from.Key(), from.Elem())
	case interface{ Elem() types.Type }:
		next = append(next, from.Elem())
	}
	for _, to := range next {
		if rest, found := findPath(to, target, seen); found {
			return path + rest, true
		}
	}
	return "", false
}

// TestTestsRecompileLittle finds tests that import a package which depends on the package under test.
// The go command compiles every package on that path again, against the test variant.
func TestTestsRecompileLittle(t *testing.T) {
	list := exec.Command("go", "list", "-tags=slow", "-test", "-deps", "-f={{.ForTest}} {{.ImportPath}}", module+"/...")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	variants := map[string][]string{} // by the package under test
	for line := range strings.Lines(string(out)) {
		if words := strings.Fields(line); len(words) == 3 && words[1] != words[0]+"_test" {
			variants[words[0]] = append(variants[words[0]], words[1])
		}
	}
	if len(variants) == 0 {
		t.Errorf("go list reported no test variants:\n%s", out)
	}
	for tested, packages := range variants {
		if len(packages) > 2 { // the package itself and one other
			t.Errorf("the tests of %s recompile %q; move them to a package that already depends on these",
				tested, packages)
		}
	}
}
