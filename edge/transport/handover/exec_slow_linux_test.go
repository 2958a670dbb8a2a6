//go:build slow

package handover

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A request to stop and a change of the binary must be noticed even after the state has been stored.
func TestExec(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for scenario, want := range map[string]string{
		"plain":    "secret s, stop false, loaded twice false, <nil>",
		"stopped":  "secret s, stop true, loaded twice false, <nil>",
		"replaced": "has changed since it was checked",
	} {
		link := filepath.Join(t.TempDir(), "program")
		if err := os.Symlink(self, link); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), link)
		cmd.Env = append(os.Environ(), childVariable+"="+scenario)
		if got, err := cmd.CombinedOutput(); err != nil || !strings.HasSuffix(string(got), want) {
			t.Errorf("%s: got %q, %v; want %q", scenario, got, err, want)
		}
	}
}
