//go:build slow

package placement

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestStoreLocked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "raft.db")
	openTestStore(t, path)
	if _, err := openStore(path); !errors.Is(err, ErrLocked) {
		t.Fatalf("got %v, want ErrLocked", err)
	}
	if _, err := readStore(path); !errors.Is(err, ErrLocked) {
		t.Fatalf("reading: got %v, want ErrLocked", err)
	}
}
