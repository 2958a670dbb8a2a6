package placement

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestOfflineEmpty verifies that the offline operations create no files in an empty or
// missing directory.
func TestOfflineEmpty(t *testing.T) {
	for _, dir := range []string{t.TempDir(), filepath.Join(t.TempDir(), "none")} {
		if _, err := Inspect(dir); !errors.Is(err, ErrNoState) {
			t.Errorf("inspect: got %v, want ErrNoState", err)
		}
		if err := Recover(dir, "n1", []Voter{{"n1", "127.0.0.1:1"}}, nil); !errors.Is(err, ErrNoState) {
			t.Errorf("recover: got %v, want ErrNoState", err)
		}
		if left, _ := os.ReadDir(dir); len(left) != 0 {
			t.Errorf("%v was left behind", left)
		}
	}
}

// TestHistoryErrors verifies that a log that cannot be replayed causes an error instead of
// a panic.
func TestHistoryErrors(t *testing.T) {
	dir := t.TempDir()
	s := openTestStore(t, filepath.Join(dir, logFile))
	logs := entries(1, 3)
	logs[1].Data = []byte("\xff\xff") // not a valid command
	_ = s.StageCommitIndex(3)
	mustStore(t, s, logs)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := Inspect(dir); err == nil || !strings.Contains(err.Error(), "cannot decode") {
		t.Fatalf("got %v, want why", err)
	}
}
