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

// ErrUnavailable indicates that a prerequisite of Build is missing. Build wraps it in an
// error that names the prerequisite.
var ErrUnavailable = errors.New("exact replay is not available here")

// Build compiles the main package pkg, such as "hawser/edge/cmd/hawser", with the patched
// runtime. The "out" parameter is the path of the resulting binary. The overlay files are
// left in the same directory. The "dir" parameter is a directory in the module, or "" for
// the working directory.
//
// The first build also compiles the standard library, which takes about 2 minutes of CPU
// time. Later builds use the build cache. Use the binary only for simulations, because its
// random numbers are predictable.
func Build(ctx context.Context, dir, pkg, out string) error {
	tool, err := exec.LookPath("go")
	if err != nil {
		return fmt.Errorf("%w: rebuilding hawser requires the go command; install Go from https://go.dev/dl", ErrUnavailable)
	}
	environ := append(os.Environ(), "CGO_ENABLED=0") // disable cgo, because C threads would bypass the deterministic scheduler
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
		return fmt.Errorf("%w: rebuilding hawser requires its source code; run the command in a checkout: %w", ErrUnavailable, err)
	}
	if _, err := os.Stat(filepath.Join(env.GOROOT, "src", "runtime")); err != nil {
		return fmt.Errorf("%w: the standard library sources of %s are missing; install Go from https://go.dev/dl", ErrUnavailable, env.GOVERSION)
	}
	if out, err = filepath.Abs(out); err != nil {
		return err
	}
	if strings.HasPrefix(env.GOROOT, env.GOMODCACHE+string(filepath.Separator)) {
		// This toolchain is in the module cache, where the go command does not allow
		// overlays. A symbolic link provides another path to the toolchain without
		// modifying the cache.
		link := out + ".goroot"
		_ = os.Remove(link) // Symlink would fail if a link from an earlier build remained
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
