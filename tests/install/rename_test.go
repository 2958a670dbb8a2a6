//go:build slow

package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"hawser/tests/harness"
)

// These are the names in the manual's example of the rename command.
const (
	publicHomepage = "https://" + host + "/team/hawser"
	publicModule   = host + "/team/hawser.git"
	publicNPM      = "@team/hawser"
	publicImage    = "registry.example.org/team/hawser"
)

// renamed is a copy of the repository that has public names, and a release that was built from it.
type renamed struct {
	*repository
	tree, version string
	env           []string
	url           string // of a node that runs the installed command
}

// TestRename gives a copy of the repository public names, and follows the rewritten instructions to
// install the command and each SDK. Local directories and servers stand in for all hosts.
func TestRename(t *testing.T) {
	required(t, "git", "npm", "node", "curl", "tar")
	r := renameCopy(t)
	bin := t.TempDir()
	r.env = r.environ(append(goEnviron(t, publicModule), "GOBIN="+bin)...)
	r.sh(t, bin, strings.Split(r.command(t, "operate/install.md", "To build the binary with Go"), "`")[1])
	hawser := filepath.Join(bin, "hawser")
	if got := strings.Fields(r.sh(t, bin, "./hawser version")); len(got) < 2 || got[1] != r.tag {
		t.Errorf("hawser version: got %q, want %s", got, r.tag)
	}
	r.url = "ws://" + dev(t, hawser).edge + "/ws/demo"
	run(t, r.tree, environ(), "go", "run", "./deploy/release", "-binary", hawser, "-platforms", runtime.GOOS+"/"+runtime.GOARCH)

	t.Run("Go", r.testGo)
	t.Run("JavaScript", r.testJavaScript)
	t.Run("Python", r.testPython)
	t.Run("Downloads", r.testDownloads)
	t.Run("FirstSteps", r.testFirstSteps)
	t.Run("Manual", func(t *testing.T) {
		run(t, r.tree, environ(), "go", "test", "-vet=off", "-tags", "slow", "./tests/manual", "-run", "^TestEveryBlockIsAccountedFor$")
	})
}

// renameCopy runs the manual's command in a clone, and publishes the result.
func renameCopy(t *testing.T) *renamed {
	t.Helper()
	r := &renamed{tree: t.TempDir(), env: hosted(t).environ()}
	rename := harness.Example(t, "develop/releasing.md", "-repository")
	r.sh(t, r.tree, "git clone --quiet https://"+publicModule+" .\n"+rename+
		"git -c user.name=t -c user.email=t@example.org commit --quiet --all --message names")
	if out := r.sh(t, r.tree, "go run ./proto/internal/gen\n"+rename+"git status --porcelain; gofmt -l ."); !strings.HasSuffix(out, "Nothing was changed.\n") {
		t.Errorf("want a formatted tree that neither the generator nor a second run changes, got:\n%s", out)
	}
	var err error
	if r.repository, err = publish(r.tree); err != nil {
		t.Fatal(err)
	}
	r.version = strings.TrimPrefix(r.tag, "v")
	return r
}

func (r *renamed) sh(t *testing.T, dir, script string) string {
	t.Helper()
	return run(t, dir, r.env, "sh", "-ec", script)
}

func (r *renamed) read(t *testing.T, name string) string {
	t.Helper()
	return harness.MustRead(t, filepath.Join(r.tree, name))
}

// command returns the first line of a rewritten manual page that begins with a match of the pattern.
func (r *renamed) command(t *testing.T, page, pattern string) string {
	t.Helper()
	line := regexp.MustCompile("(?m)^" + pattern + ".*").FindString(r.read(t, "deploy/manual/"+page))
	if line == "" {
		t.Fatalf("%s has no command that matches %s", page, pattern)
	}
	return line
}

// checkProgram runs a program from testdata, which must receive its own publication.
func (r *renamed) checkProgram(t *testing.T, dir, program string) {
	t.Helper()
	if got := r.sh(t, dir, program+" "+r.url); got != "got \"hello\"\n" {
		t.Errorf("%s printed %q, want the message", program, got)
	}
}

func (r *renamed) testGo(t *testing.T) {
	program := r.read(t, "tests/install/testdata/app/main.go")
	app := t.TempDir()
	write(t, filepath.Join(app, "main.go"), program)
	r.sh(t, app, "go mod init example.org/app\n"+r.command(t, "apps/sdks.md", "go get [^-]")+"\ngo build")
	r.checkProgram(t, app, "./app")

	// Using go tool itself would recompile all dependencies, because it does not accept -trimpath.
	for _, page := range []string{"apps/sdks.md", "operate/install.md"} {
		get, _, _ := strings.Cut(r.command(t, page, "go get -tool "), " && ")
		if got := r.sh(t, app, get+"\ngo tool"); !strings.Contains(got, publicModule+"/edge/cmd/hawser") {
			t.Errorf("after %s, go tool lists:\n%s", get, got)
		}
	}

	old := t.TempDir()
	write(t, filepath.Join(old, "main.go"), harness.Substitute(t, program, publicModule, "hawser"))
	write(t, filepath.Join(old, "go.mod"), "module example.org/app\nrequire hawser v0.0.0\nreplace hawser => ../hawser\n")
	r.sh(t, old, r.command(t, "develop/releasing.md", `go mod edit -dropreplace.*\n.*\n`)+"\ngo build")
	r.checkProgram(t, old, "./app")
}

func (r *renamed) testJavaScript(t *testing.T) {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		switch request.URL.Path {
		case "/" + publicNPM:
			fmt.Fprintf(w, `{"name": %[1]q, "dist-tags": {"latest": %[2]q}, "versions": {%[2]q:
				{"name": %[1]q, "version": %[2]q, "dist": {"tarball": "http://%[3]s/sdk.tgz"}}}}`, publicNPM, r.version, request.Host)
		case "/sdk.tgz":
			http.ServeFile(w, request, filepath.Join(r.tree, "dist", "hawser-npm-"+r.version+".tgz"))
		default:
			http.NotFound(w, request)
		}
	}))
	defer registry.Close()
	app := t.TempDir()
	write(t, filepath.Join(app, "package.json"), "{}")
	write(t, filepath.Join(app, "app.mjs"), r.read(t, "tests/install/testdata/app.mjs"))
	r.sh(t, app, "export npm_config_registry="+registry.URL+" NPM_CONFIG_REGISTRY="+registry.URL+" npm_config_cache=cache npm_config_audit=false\n"+
		r.command(t, "apps/sdks.md", "npm install "))
	r.checkProgram(t, app, "node "+strings.Join(webSocketFlag(t), " ")+" app.mjs")
}

func (r *renamed) testPython(t *testing.T) {
	python := ""
	for _, candidate := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(candidate, "-c", "import pip, setuptools, wheel").Run() == nil {
			python = candidate
		}
	}
	if python == "" {
		stop := t.Skip
		if os.Getenv("HAWSER_REQUIRE_CLIENTS") != "" {
			stop = t.Fatal
		}
		stop("no python3 has pip, setuptools and wheel")
	}
	// pip finds the wheel in the release, and uses the installed setuptools. The value 0 turns isolation off.
	pip := `pip() { PIP_NO_INDEX=1 PIP_FIND_LINKS="` + r.tree + `/dist" PIP_NO_BUILD_ISOLATION=0 PIP_TARGET=site ` + python + ` -m pip "$@"; }; `
	for _, pattern := range []string{`pip install \w`, `pip install "git`} {
		app := t.TempDir()
		write(t, filepath.Join(app, "app.py"), r.read(t, "tests/install/testdata/app.py"))
		r.sh(t, app, pip+r.command(t, "apps/sdks.md", pattern)+"\ntest -d site/team_hawser-"+r.version+".dist-info")
		r.checkProgram(t, app, "PYTHONPATH=site "+python+" app.py")
	}
}

// testFirstSteps follows the downloads of the README and the quick start, and starts the result.
func (r *renamed) testFirstSteps(t *testing.T) {
	local := []string{
		publicHomepage + "/releases/download/" + r.tag, "file://" + filepath.Join(r.tree, "dist"),
		"linux-amd64", runtime.GOOS + "-" + runtime.GOARCH,
	}
	dir := t.TempDir()
	r.sh(t, dir, harness.Substitute(t, r.command(t, "../../README.md", "curl -fL "), local...))
	dev(t, filepath.Join(dir, "hawser")).stop(t)

	install := harness.Substitute(t, r.command(t, "start/quickstart.md", `curl -fLO .*\n.*\n`), local...)
	r.sh(t, dir, harness.Substitute(t, install, "sudo ", "", "/usr/local/bin", "bin")+"\nbin/hawser version")
}

func (r *renamed) testDownloads(t *testing.T) {
	requireDpkg(t)
	required(t, "sha256sum")
	dir, dist := t.TempDir(), filepath.Join(r.tree, "dist")
	for _, pattern := range []string{`curl .*\.deb`, `curl .*\.tar\.gz\nmkdir`} {
		r.sh(t, dir, harness.Substitute(t, r.command(t, "operate/install.md", pattern),
			publicHomepage+"/releases/download/"+r.tag, "file://"+dist, "amd64", runtime.GOARCH))
	}
	verify := strings.Split(r.command(t, "operate/install.md", "The packages are not signed"), "`") // contains two commands
	r.sh(t, dir, harness.Substitute(t, verify[1]+"\n"+verify[3], publicHomepage+"/releases/download/"+r.tag, "file://"+dist))
	r.sh(t, dir, "hawser-release/hawser version")
	deb := filepath.Join(dir, "hawser-linux-"+runtime.GOARCH+".deb")
	checkDeb(t, deb)

	image := publicImage + ":" + r.version
	manifest := entry(t, filepath.Join(dist, "hawser-image-"+runtime.GOARCH+".tar"), "manifest.json")
	for _, test := range []struct{ got, want string }{
		{r.sh(t, dir, "dpkg-deb --field "+deb+" Homepage"), publicHomepage + "\n"},
		{r.command(t, "operate/containers.md", "docker pull "), image},
		{r.command(t, "../../README.md", "docker run "), "--network host " + image + " dev"},
		{string(manifest), `"` + image + `"`},
		{r.sh(t, dist, "tar xzOf hawser-chart-*.tgz hawser/values.yaml"), `repository: "` + publicImage + `"`},
	} {
		if !strings.Contains(test.got, test.want) {
			t.Errorf("want %q in %s", test.want, test.got)
		}
	}
}
