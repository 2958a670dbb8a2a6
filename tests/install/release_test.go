//go:build slow

package install

import (
	"debug/elf"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

var released = sync.OnceValues(func() (string, error) { return release("one", "umask 022", "go run ./deploy/release") })

// dist returns the directory of a release that was built from the tag for this platform.
func dist(t *testing.T) string {
	t.Helper()
	hosted(t)
	dir, err := released()
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// release builds a release from a clone of the repository and returns its directory. The
// first parameter is a shell command to run before cloning.
func release(name, first, command string) (string, error) {
	r, err := published()
	if err != nil {
		return "", err
	}
	clone := filepath.Join(scratch, name)
	make := exec.Command("sh", "-euc", first+`
git clone --quiet --branch "$1" "$2" "$3"
cd "$3"
`+command+` -platforms "$4" >&2`, "sh", r.tag, filepath.Join(r.dir, "hawser.git"), clone,
		runtime.GOOS+"/"+runtime.GOARCH)
	make.Env = environ("GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1")
	if out, err := make.CombinedOutput(); err != nil {
		return "", fmt.Errorf("release: %w\n%s", err, out)
	}
	return filepath.Join(clone, "dist"), nil
}

// unpacked extracts the release archive and returns the directory with its contents.
func unpacked(t *testing.T) string {
	t.Helper()
	from, dir := dist(t), t.TempDir()
	run(t, dir, environ(), "tar", "xzf", filepath.Join(from, "hawser-"+runtime.GOOS+"-"+runtime.GOARCH+".tar.gz"))
	return dir
}

// TestArchive verifies that the binary in the release archive is statically linked, and
// that it can publish and subscribe.
func TestArchive(t *testing.T) {
	required(t, "git", "tar")
	dir := unpacked(t)
	hawser := filepath.Join(dir, "hawser")
	if got := strings.Fields(run(t, dir, environ(), hawser, "version")); len(got) < 2 || got[1] != hosted(t).tag {
		t.Errorf("hawser version: got %q, want %s", got, hosted(t).tag)
	}
	if runtime.GOOS == "linux" {
		program, err := elf.Open(hawser)
		if err != nil {
			t.Fatal(err)
		}
		if libraries, err := program.ImportedLibraries(); err != nil || len(libraries) > 0 {
			t.Errorf("it needs %v (%v), want a static program", libraries, err)
		}
		program.Close()
	}
	checkPubSub(t, hawser)
}

// TestDeb runs the binary of the Debian package. Package machines installs the package with dpkg and
// runs a cluster under systemd, which requires root.
func TestDeb(t *testing.T) {
	required(t, "git")
	requireDpkg(t)
	checkDeb(t, filepath.Join(dist(t), "hawser-linux-"+runtime.GOARCH+".deb"))
}

func requireDpkg(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("dpkg-deb"); err != nil || runtime.GOOS != "linux" {
		t.Skip("requires Linux and the program dpkg-deb")
	}
}

func checkDeb(t *testing.T, deb string) {
	t.Helper()
	dir := t.TempDir()
	run(t, dir, environ(), "dpkg-deb", "--extract", deb, ".")
	checkPubSub(t, filepath.Join(dir, "usr/bin/hawser"))
}

// checkPubSub starts a node, and verifies that hawser sub receives a message from hawser pub.
func checkPubSub(t *testing.T, hawser string) {
	t.Helper()
	n, dir := dev(t, hawser), t.TempDir()
	sub := exec.Command(hawser, "sub", "demo", "chat", "--count=1", "--url=ws://"+n.edge)
	sub.Env = environ()
	got := make(chan string, 1)
	go func() {
		out, err := sub.CombinedOutput()
		if err != nil {
			out = append(out, err.Error()...)
		}
		got <- string(out)
	}()
	// hawser sub does not report when it has subscribed, so publish until it receives a
	// message.
	for tick, deadline := time.NewTicker(time.Second), time.After(patience); ; {
		run(t, dir, environ(), hawser, "pub", "demo", "chat", `{"text":"hello"}`, "--url=ws://"+n.edge)
		select {
		case out := <-got:
			tick.Stop()
			if !strings.Contains(out, "hello") {
				t.Errorf("sub printed %q, want the message", out)
			}
			return
		case <-tick.C:
		case <-deadline:
			_ = sub.Process.Kill()
			t.Fatalf("no message: %s", <-got)
		}
	}
}

// TestRPM inspects the RPM package. Package machines installs the Debian package, which has the
// same files and scripts.
func TestRPM(t *testing.T) {
	required(t, "git")
	if _, err := exec.LookPath("rpm"); err != nil || runtime.GOOS != "linux" {
		t.Skip("requires Linux and the program rpm")
	}
	out := run(t, dist(t), environ(), "rpm", "--query", "--package", "--info", "--list",
		"--scripts", "hawser-linux-"+runtime.GOARCH+".rpm")
	for _, want := range []string{
		": " + strings.TrimPrefix(hosted(t).tag, "v") + "\n",
		"/usr/bin/hawser\n",
		"/usr/lib/systemd/system/hawser.service\n",
		"useradd",
		"systemctl disable",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("want %q in\n%s", want, out)
		}
	}
}

// TestReproducible verifies that a second release build is identical, even in another
// directory and with a different umask.
func TestReproducible(t *testing.T) {
	required(t, "git")
	first := dist(t)
	second, err := release("two", "umask 077", releaseCommand(t))
	if err != nil {
		t.Fatal(err)
	}
	sums := func(dir string) string {
		text, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	if a, b := sums(first), sums(second); a != b {
		t.Errorf("two releases of one commit differ:\n%s\n%s", a, b)
	}
	run(t, first, environ(), "sha256sum", "--check", "--quiet", "SHA256SUMS")
}
