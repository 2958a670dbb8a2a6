//go:build slow

package deploy

import (
	"os"
	"os/exec"
	"testing"
)

// TestRulesByPrometheus validates and tests the alert rules with promtool, if it is installed.
func TestRulesByPrometheus(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		stop := t.Skipf
		if os.Getenv("HAWSER_REQUIRE_PROMTOOL") != "" {
			stop = t.Fatalf
		}
		stop("install Prometheus: %v", err)
	}
	for _, args := range [][]string{{"check", "rules", rulesFile}, {"test", "rules", "testdata/alerts.yml"}} {
		if out, err := exec.CommandContext(t.Context(), promtool, args...).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
}
