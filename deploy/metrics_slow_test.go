//go:build slow

package deploy

import (
	"os"
	"os/exec"
	"testing"
)

// TestRulesByPrometheus validates the alert rules with promtool, if it is installed.
func TestRulesByPrometheus(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		stop := t.Skipf
		if os.Getenv("HAWSER_REQUIRE_PROMTOOL") != "" {
			stop = t.Fatalf
		}
		stop("install Prometheus: %v", err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "check", "rules", rulesFile).
		CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
