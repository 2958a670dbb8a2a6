package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"hawser/tests/harness"
)

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == programName {
		fmt.Fprintln(os.Stderr, runGate()) // returns only after an error
		os.Exit(1)
	}
	os.Exit(harness.RunTests(m))
}
