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

// exactProgram is the path of a hawser that repeats a seed event by event. It
// is compiled when it is not there yet, or old, which w is told of.
func exactProgram(ctx context.Context, w io.Writer) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "hawser")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	fmt.Fprintln(w, "compiling a hawser that repeats itself; the first time takes minutes")
	program := filepath.Join(dir, "hawser-exact")
	err = det.Build(ctx, "", "hawser/edge/cmd/hawser", program)
	if errors.Is(err, det.ErrUnavailable) {
		err = command.Usagef("--det: %w", err)
	}
	return program, err
}
