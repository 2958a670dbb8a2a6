//go:build slow

package install

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// TestGoModule verifies that another module can use the Go SDK and run hawser as a Go tool.
// It installs both from a clone and from a Git server, with the commands in the manual.
func TestGoModule(t *testing.T) {
	required(t, "git")
	if strings.Contains(harness.Module, ".") {
		t.Skip("the module has a public path, so TestRename runs the manual's commands")
	}
	r, err := publish(root)
	if err != nil {
		t.Fatal(err)
	}
	// The manual's commands must work without a tag, and must set GOPRIVATE themselves.
	run(t, filepath.Join(r.dir, "hawser.git"), r.environ(), "git", "tag", "--delete", r.tag)
	env := r.environ(append(goEnviron(t, harness.Module), "GOPRIVATE=")...)
	const page, tool = "apps/sdks.md", "hawser/edge/cmd/hawser"
	program := harness.MustRead(t, "testdata/app/main.go")

	work := t.TempDir()
	besideClone := filepath.Join(work, "app")
	write(t, filepath.Join(besideClone, "main.go"), program)
	run(t, work, env, "git", "clone", "--quiet", "file://"+filepath.Join(r.dir, "hawser.git"), "hawser")
	tools := run(t, besideClone, env, "sh", "-ec", "go mod init example.org/app\n"+
		harness.Example(t, page, "../hawser")+"go build\n"+
		harness.Example(t, "operate/install.md", "go mod edit", "go tool hawser dev", "go tool"))
	if !slices.Contains(strings.Fields(tools), tool) {
		t.Errorf("beside a clone, go tool knows %q, want %s", tools, tool)
	}

	app := t.TempDir()
	write(t, filepath.Join(app, "main.go"), program)
	fetch := harness.Example(t, page, "GOPRIVATE")
	export, _, _ := strings.Cut(fetch, "\n")
	sh := func(script string) string { return run(t, app, env, "sh", "-ec", export+"\n"+script) }
	sh("go mod init example.org/app\n" + fetch + "go build -o app .")
	if mod := harness.MustRead(t, filepath.Join(app, "go.mod")); strings.Contains(mod, "nats") {
		t.Errorf("the SDK brings the server's modules along:\n%s", mod)
	}

	sh(harness.Example(t, page, "go get -tool", " && go tool hawser dev", ""))
	if got := strings.Fields(sh("go tool")); !slices.Contains(got, tool) {
		t.Errorf("go tool knows %q, want %s", got, tool)
	}
	// Build the binary that go tool would run. Using go tool itself would recompile all
	// dependencies, because it does not accept -trimpath.
	sh("go build -ldflags=-s -o hawser " + tool)
	if got := strings.Fields(sh("./hawser version")); len(got) < 2 || !strings.HasPrefix(got[1], r.tag+"+") {
		t.Errorf("hawser version: got %q, want %s and the commit", got, r.tag)
	}
	n := dev(t, filepath.Join(app, "hawser"))
	for _, dir := range []string{besideClone, app} {
		if got := run(t, dir, env, filepath.Join(dir, "app"), "ws://"+n.edge+"/ws/demo"); got != "got \"hello\"\n" {
			t.Errorf("the program in %s printed %q, want the message", dir, got)
		}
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
