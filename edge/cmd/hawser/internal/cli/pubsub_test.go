package cli

import (
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/tests/testkit"
)

// TestVisitInVain verifies that pub and sub exit immediately with a one-line explanation if
// they cannot succeed.
func TestVisitInVain(t *testing.T) {
	refusing := testkit.RefusingAddress(t)
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"sub", "demo", "chat", "--url=ws://" + refusing}, command.ExitFailed,
			"connection refused; check that the node is running"},
		{[]string{"pub", "demo", "chat", "hi", "--url=ws://" + refusing}, command.ExitFailed,
			"connection refused; check that the node is running"},
		{[]string{"pub", "de mo", "chat", "hi"}, command.ExitUsage, `tenant "de mo"`},
		{[]string{"pub", "demo", "chat", "hi", "--url=http://" + refusing}, command.ExitUsage,
			"must have the form ws://"},
		{[]string{"pub", "demo", "chat", "hi", "--token-file=testdata/files/empty"},
			command.ExitUsage, "empty is empty"},
	} {
		r := run(c.args...)
		if r.Code != c.code || strings.Count(r.Stderr, "\n") != 1 || !strings.Contains(r.Stderr, c.want) {
			t.Errorf("%v: got %+v, want exit %d and one line with %q", c.args, r, c.code, c.want)
		}
	}
}
