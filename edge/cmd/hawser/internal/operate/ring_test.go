package operate

import (
	"os"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestRingDiffReads verifies that ring diff reads the output of ring show in every encoding
// that a shell may save it in.
func TestRingDiffReads(t *testing.T) {
	printed, err := os.ReadFile("../cli/testdata/files/ring.json")
	if err != nil {
		t.Fatal(err)
	}
	commandtest.TextForms(t, string(printed), func(t *testing.T, path string) {
		if r := run("ring", "diff", path, path); r.Code != command.ExitOK {
			t.Errorf("%+v", r)
		}
	})
}
