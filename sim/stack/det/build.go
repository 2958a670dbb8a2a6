package det

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// ErrUnavailable is why Build cannot work on this machine at all: something must
// be installed first, which the text of the error names.
var ErrUnavailable = errors.New("exact replay is not available here")

// Build compiles the main package pkg, as "hawser/edge/cmd/hawser", of the module
// whose checkout has dir ("": the working directory), so that Seed works in it,
// and puts it at out. It blocks for the first build, which compiles the standard
// library as well: 2 min of CPU. After that Go's build cache has all of it, and
// only what changed is compiled. The overlay is left beside out. The program is
// for simulations only: what it takes for random is not.
func Build(ctx context.Context, dir, pkg, out string) error {
	tool, err := exec.LookPath("go")
	if err != nil {
		return fmt.Errorf("%w: it compiles hawser anew, and there is no go command: install Go from https://go.dev/dl", ErrUnavailable)
	}
	environ := append(os.Environ(), "CGO_ENABLED=0") // threads of C take no turns
	run := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, tool, args...)
		var stderr bytes.Buffer
		cmd.Dir, cmd.Env, cmd.Stderr = dir, environ, &stderr
		stdout, err := cmd.Output()
		if err != nil {
			err = fmt.Errorf("det: go %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
		}
		return stdout, err
	}
	answer, err := run("env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE")
	if err != nil {
		return err
	}
	var env struct{ GOROOT, GOVERSION, GOMODCACHE string }
	if err := json.Unmarshal(answer, &env); err != nil {
		return fmt.Errorf("det: go env: %w", err)
	}
	if _, err := run("list", "-find", pkg); err != nil {
		return fmt.Errorf("%w: it compiles hawser anew: run it in a checkout of hawser's sources: %w", ErrUnavailable, err)
	}
	if _, err := os.Stat(filepath.Join(env.GOROOT, "src", "runtime")); err != nil {
		return fmt.Errorf("%w: %s has no sources of its library: install Go from https://go.dev/dl", ErrUnavailable, env.GOVERSION)
	}
	if out, err = filepath.Abs(out); err != nil {
		return err
	}
	if strings.HasPrefix(env.GOROOT, env.GOMODCACHE+string(filepath.Separator)) {
		// The go command has downloaded this toolchain, and takes no overlay for paths in
		// the module cache. A link gives it another path; the cache stays as it is.
		link := out + ".goroot"
		_ = os.Remove(link) // of an earlier build; Symlink reports one that stays
		if err := os.Symlink(env.GOROOT, link); err != nil {
			return fmt.Errorf("det: %w", err)
		}
		env.GOROOT, tool = link, filepath.Join(link, "bin", "go")
		environ = append(environ, "GOROOT="+link, "GOTOOLCHAIN=local")
	}
	overlay, err := Overlay(env.GOROOT, env.GOVERSION, out+".overlay")
	if err != nil {
		return err
	}
	_, err = run("build", "-overlay", overlay, "-tags", "hawser_det", "-o", out, pkg)
	return err
}
