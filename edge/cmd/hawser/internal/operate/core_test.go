package operate

import (
	"reflect"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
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

func TestParseCore(t *testing.T) {
	for _, c := range []struct {
		args    string
		current *api.Core
		want    api.Core
	}{
		{"5 7", nil, api.Core{Size: 5, Preferred: []string{"7"}}},
		{"b a a a", nil, api.Core{Size: 3, Preferred: []string{"a", "b"}}},
		{"a b c d", &api.Core{Size: 3}, api.Core{Size: 5, Preferred: []string{"a", "b", "c", "d"}}},
		{"a", &api.Core{Size: 5}, api.Core{Size: 5, Preferred: []string{"a"}}},
	} {
		if got, err := parseCore(strings.Fields(c.args), c.current); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v and %v, want %+v", c.args, got, err, c.want)
		}
	}
}
