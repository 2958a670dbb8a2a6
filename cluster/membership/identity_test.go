package membership

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestIdentity(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	for want := uint64(1); want <= 3; want++ {
		id, err := NextIncarnation(dir, "n1")
		if err != nil || id.Incarnation != want {
			t.Fatalf("start %d: got %+v, %v", want, id, err)
		}
	}
	id, err := NextIncarnation(dir, "n1")
	if err != nil {
		t.Fatal(err)
	}
	if id, err = id.Next(dir, 0); err != nil || id.Incarnation != 5 {
		t.Fatalf("next: got %+v, %v; want incarnation 5", id, err)
	}
	if _, err := NextIncarnation(dir, "n2"); err == nil || !strings.Contains(err.Error(), "belongs to node n1") {
		t.Errorf("another node's directory: got %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, identityFile), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := NextIncarnation(dir, "n1"); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("damaged file: got %v", err)
	}
	left, err := filepath.Glob(filepath.Join(dir, identityFile+".*"))
	if err != nil || len(left) > 0 {
		t.Errorf("temporary files left: %v, %v", left, err)
	}
}
