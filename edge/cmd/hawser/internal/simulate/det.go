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

// exactProgram returns the path of a deterministic hawser binary, which reproduces a seed
// event by event. It builds the binary if it is missing or outdated, and prints a notice to
// w.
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
