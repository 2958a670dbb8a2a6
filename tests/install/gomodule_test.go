//go:build slow

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// TestGoModule verifies that another module can use the Go SDK and run hawser as a Go tool.
// It installs both from a Git URL with the commands in the manual.
func TestGoModule(t *testing.T) {
	required(t, "git")
	if strings.Contains(harness.Module, ".") {
		t.Skip("the module has a public path, so TestRename runs the manual's commands")
	}
	r := hosted(t)
	env := r.environ(goEnviron(t, harness.Module)...)
	app := t.TempDir()
	sh := func(line string) string { return run(t, app, env, strings.Fields(line)...) }
	sh("go mod init example.org/app")
	page := harness.MustRead(t, harness.FromRoot("deploy/manual/apps/sdks.md"))
	example := func(pattern string) string {
		line := regexp.MustCompile("(?m)^" + pattern).FindStringSubmatch(page)
		if line == nil {
			t.Fatalf("the manual has no command that matches %s", pattern)
		}
		return strings.Replace(line[1], "git.example.org", host, 1)
	}
	sh(example(`(go mod edit .*@)v`) + r.tag)
	sh(example(`(go get \S+)$`))
	program, err := os.ReadFile("testdata/app/main.go")
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(app, "main.go"), string(program))
	sh("go build -o app .")
	if mod, err := os.ReadFile(filepath.Join(app, "go.mod")); err != nil || strings.Contains(string(mod), "nats") {
		t.Errorf("the SDK brings the server's modules along (%v):\n%s", err, mod)
	}

	const tool = "hawser/edge/cmd/hawser"
	sh(example(`(go get -tool .*) && go tool hawser dev$`))
	run(t, app, env, "sh", "-ec", harness.Example(t, "operate/install.md", "go mod edit", "go tool hawser dev", ""))
	if got := strings.Fields(sh("go tool")); !slices.Contains(got, tool) {
		t.Errorf("go tool knows %q, want %s", got, tool)
	}
	// Build the binary that go tool would run. Using go tool itself would recompile all
	// dependencies, because it does not accept -trimpath.
	sh("go build -ldflags=-s -o hawser " + tool)
	if got := strings.Fields(sh("./hawser version")); len(got) < 2 || got[1] != r.tag {
		t.Errorf("hawser version: got %q, want %s", got, r.tag)
	}
	n := dev(t, filepath.Join(app, "hawser"))
	if got := sh("./app ws://" + n.edge + "/ws/demo"); got != "got \"hello\"\n" {
		t.Errorf("the program printed %q, want the message", got)
	}
}

// goEnviron returns an environment with a private module cache, so that the fictitious
// hawser version does not outlive the test. The cache is filled from the machine's cache.
//
// The build flags match the release build, which has already compiled the same
// dependencies. The hawser packages have a different import path here and must be compiled
// again. Omitting debug information and inlining for them saves a third of the time.
func goEnviron(t *testing.T, module string) []string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOMODCACHE", "GOPROXY").Output()
	if err != nil {
		t.Fatal(err)
	}
	cache, proxy, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	return []string{
		"GOMODCACHE=" + t.TempDir(),
		"GOPROXY=file://" + filepath.ToSlash(cache) + "/cache/download," + proxy,
		"GOPRIVATE=" + host,
		"GOSUMDB=off",
		"GOWORK=off",
		"CGO_ENABLED=0",
		"GOFLAGS=-trimpath -modcacherw '-gcflags=" + module + "/...=-dwarf=false -l'",
	}
}
