package operate

import (
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestDifferentSettingsAreShown verifies that the commands name the node and the setting, and that
// a rolling restart neither stops for a difference nor hides it.
func TestDifferentSettingsAreShown(t *testing.T) {
	f := hawser.Cluster(t, nil)
	current := map[string]uint64{"channels": 1}
	f.SetSettings("n1", &clusterv1.Settings{Digests: current})
	f.SetSettings("n2", &clusterv1.Settings{Digests: current, PendingRestart: []string{"edge.tls_cert_file"}})
	f.SetSettings("n3", &clusterv1.Settings{Digests: map[string]uint64{"channels": 2}})
	for line, code := range map[string]int{"doctor": command.ExitFailed, "node ls": command.ExitOK, "cluster restart --upgrade n1": command.ExitOK} {
		r := f.Run(strings.Fields(line)...)
		got := strings.Join(strings.Fields(strings.ReplaceAll(r.Stdout, ":", "")), " ")
		for _, want := range []string{
			"n3 the node's settings differ from those of n1, n2 channels",
			"n2 the node must be restarted to apply changed settings edge.tls_cert_file",
		} {
			if r.Code != code || !strings.Contains(got, want) || strings.Contains(got, "done") {
				t.Errorf("%s: got %+v, want exit code %d and %q", line, r, code, want)
			}
		}
	}
	f.SetSettings("n2", &clusterv1.Settings{Digests: current})
	f.SetSettings("n3", &clusterv1.Settings{Digests: current})
	if r := f.Run("cluster", "restart", "--upgrade", "n2"); !strings.HasSuffix(r.Stdout, "\ndone\n") {
		t.Errorf("with equal settings: got %+v, want done", r)
	}
}
