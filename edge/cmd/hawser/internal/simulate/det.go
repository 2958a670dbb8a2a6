package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/sim/stack/det"
)

// exactProgram returns the path of a deterministic hawser binary, which produces exactly
// the same events on every run with the same random seed. If the binary is missing or
// outdated, the function prints a notice to w and builds the binary.
func exactProgram(ctx context.Context, w io.Writer) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "hawser")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	fmt.Fprintln(w, "building a deterministic hawser binary; the first build takes several minutes")
	program := filepath.Join(dir, "hawser-exact")
	err = det.Build(ctx, "", "hawser/edge/cmd/hawser", program)
	if errors.Is(err, det.ErrUnavailable) {
		err = command.Usagef("--det: %w", err)
	}
	return program, err
}
