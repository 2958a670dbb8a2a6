package operate

import (
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// wantOutput runs a command and checks its exit code and output, in which any white space equals one space.
func wantOutput(t *testing.T, f *commandtest.Cluster, line string, code int, wants ...string) (output string) {
	t.Helper()
	r := f.Run(strings.Fields(line)...)
	output = strings.Join(strings.Fields(r.Stdout+r.Stderr), " ")
	for _, want := range wants {
		if r.Code != code || !strings.Contains(output, want) {
			t.Errorf("hawser %s: got %+v, want exit code %d and %q", line, r, code, want)
		}
	}
	return output
}

func TestClusterCoreWithExternalNATS(t *testing.T) {
	f := hawser.Cluster(t, nil)
	wantOutput(t, f, "cluster core", command.ExitOK, "NATS is external or standalone")
	wantOutput(t, f, "cluster core 3", command.ExitFailed, "cannot have core nodes")
}
