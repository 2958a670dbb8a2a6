package operate

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestSnapshotFiles verifies that a backup never overwrites a file and that it can be
// restored.
func TestSnapshotFiles(t *testing.T) {
	f, file := hawser.Cluster(t, nil), filepath.Join(t.TempDir(), "backup")
	steps := []struct {
		args string
		code int
		want string
	}{
		{"raft snapshot save " + file, command.ExitOK, "bytes"},
		{"raft snapshot save " + file, command.ExitUsage, "already exists"},
		{"node weight n2 7", command.ExitOK, "ok"},
		{"raft restore " + file, command.ExitUsage, "--yes"},
		{"raft restore --yes " + file, command.ExitOK, "ok"},
		{"node show n2", command.ExitOK, "weight          100"},
		{"raft restore --yes " + file + ".not", command.ExitUsage, "no such file"},
	}
	for _, s := range steps {
		r := f.Run(strings.Fields(s.args)...)
		if text := r.Stdout + r.Stderr; r.Code != s.code || !strings.Contains(text, s.want) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s", s.args, r.Code, s.code, s.want, text)
		}
	}
	if left, err := filepath.Glob(file + ".*"); err != nil || len(left) > 0 {
		t.Errorf("left beside the backup: %q, %v", left, err)
	}
}

func TestReadPeers(t *testing.T) {
	commandtest.TextForms(t, "# voters\nn1\n\nn2\n", func(t *testing.T, path string) {
		if got, err := readPeers(path); !slices.Equal(got, []string{"n1", "n2"}) || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
