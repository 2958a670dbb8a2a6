package det

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"hawser/sim/stack/patch"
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
	out, err := filepath.Abs(out)
	if err != nil {
		return err
	}
	tool, err := patch.FindToolchain(ctx, dir, out+".goroot")
	if errors.Is(err, patch.ErrNoToolchain) {
		return fmt.Errorf("%w: cannot rebuild hawser: %w", ErrUnavailable, err)
	} else if err != nil {
		return err
	}
	if _, err := tool.Run(ctx, "list", "-find", pkg); err != nil {
		return fmt.Errorf("%w: rebuilding hawser requires its source code; run the command in a checkout: %w",
			ErrUnavailable, err)
	}
	overlay, err := Overlay(tool.Root, tool.Version, out+".overlay")
	if err != nil {
		return err
	}
	_, err = tool.Run(ctx, "build", "-overlay", overlay, "-tags", "hawser_det", "-o", out, pkg)
	return err
}
