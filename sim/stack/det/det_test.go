package det

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestUnavailable(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if err := Build(t.Context(), "", ".", filepath.Join(t.TempDir(), "x")); !errors.Is(err, ErrUnavailable) {
		t.Errorf("no go command: got %v, want ErrUnavailable", err)
	}
}
