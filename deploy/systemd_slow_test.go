//go:build slow

package deploy

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestUnitBySystemd validates the unit file with systemd-analyze, if it is installed.
func TestUnitBySystemd(t *testing.T) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("no systemd-analyze here")
	}
	// systemd-analyze checks that the executable exists, and hawser may not be installed.
	text := strings.ReplaceAll(read(t, unitFile), "/usr/local/bin/hawser", "/bin/true")
	text = strings.ReplaceAll(text, "file:///usr/local/share/hawser/deploy/RUNBOOK.md", "https://example.org/")
	path := filepath.Join(t.TempDir(), "hawser.service")
	write(t, path, text)
	out, err := exec.CommandContext(t.Context(), analyze, "verify", "--man=no", path).CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "hawser.service") {
			t.Error(strings.TrimSpace(line))
		}
	}
	if err != nil && t.Failed() {
		t.Error(err)
	}
}
