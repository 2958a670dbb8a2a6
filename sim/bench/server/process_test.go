//go:build slow

package server

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func TestSpawnFailures(t *testing.T) {
	t.Parallel()
	fails := func(program string, args ...string) Launcher {
		return func(...string) (*exec.Cmd, error) { return exec.Command(program, args...), nil }
	}
	for name, l := range map[string]struct {
		launch Launcher
		want   string
	}{
		"it ends":       {fails("sh", "-c", "echo port taken >&2; exit 3"), "port taken"},
		"no program":    {fails("/nonexistent"), "start hawser"},
		"no executable": {func(...string) (*exec.Cmd, error) { return nil, errors.New("deleted") }, "deleted"},
	} {
		_, err := StartHawser(t.Context(), l.launch)
		if err == nil || !strings.Contains(err.Error(), l.want) {
			t.Errorf("%s: got %v, want %q", name, err, l.want)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := StartHawser(ctx, fails("sleep", "60")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it hangs: got %v", err)
	}
}
