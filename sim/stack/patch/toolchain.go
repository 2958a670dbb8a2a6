package patch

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

// ErrNoToolchain indicates that the go command or the sources of its standard library are missing.
var ErrNoToolchain = errors.New("install Go from https://go.dev/dl")

// Toolchain is a Go installation whose standard library an overlay may change.
type Toolchain struct {
	Root    string // GOROOT
	Version string // GOVERSION

	tool, dir string
	environ   []string
}

// FindToolchain returns the toolchain of the go command. Its commands run in dir, or in the working directory
// if dir is empty. It may create a symbolic link at the absolute path link.
func FindToolchain(ctx context.Context, dir, link string) (*Toolchain, error) {
	tool, err := exec.LookPath("go")
	if err != nil {
		return nil, fmt.Errorf("the go command is missing; %w", ErrNoToolchain)
	}
	// C threads would bypass a patched scheduler.
	t := &Toolchain{tool: tool, dir: dir, environ: append(os.Environ(), "CGO_ENABLED=0")}
	var env struct{ GOROOT, GOVERSION, GOMODCACHE string }
	if err := t.query(ctx, &env, "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE"); err != nil {
		return nil, err
	}
	t.Root, t.Version = env.GOROOT, env.GOVERSION
	if _, err := os.Stat(filepath.Join(t.Root, "src", "runtime")); err != nil {
		return nil, fmt.Errorf("the standard library sources of %s are missing; %w", t.Version, ErrNoToolchain)
	}
	if strings.HasPrefix(t.Root, env.GOMODCACHE+string(filepath.Separator)) {
		// This toolchain is in the module cache, where the go command does not allow
		// overlays. A symbolic link provides another path to the toolchain without
		// modifying the cache.
		_ = os.Remove(link) // Symlink would fail if a link from an earlier build remained
		if err := os.Symlink(t.Root, link); err != nil {
			return nil, fmt.Errorf("patch: %w", err)
		}
		t.Root, t.tool = link, filepath.Join(link, "bin", "go")
		t.environ = append(t.environ, "GOROOT="+link, "GOTOOLCHAIN=local")
	}
	return t, nil
}

// Run runs the go command and returns its standard output.
func (t *Toolchain) Run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, t.tool, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stderr = t.dir, t.environ, &stderr
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("patch: go %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return stdout, err
}

// query runs a command that prints JSON, and decodes its output into result.
func (t *Toolchain) query(ctx context.Context, result any, args ...string) error {
	out, err := t.Run(ctx, args...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, result); err != nil {
		return fmt.Errorf("patch: go %s: %w", args[0], err)
	}
	return nil
}
