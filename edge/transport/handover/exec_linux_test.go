package handover

import (
	"fmt"
	"os"
	"testing"

	handoverv1 "hawser/proto/support/handover/v1"
)

// childVariable makes the test binary hand over to itself instead of running the tests.
const childVariable = "HANDOVER_TEST_CHILD"

func TestMain(m *testing.M) {
	if scenario := os.Getenv(childVariable); scenario != "" {
		fmt.Print(runChild(scenario))
		return
	}
	os.Exit(m.Run())
}

// runChild hands over once. The new program then describes its state.
func runChild(scenario string) any {
	state, err := Inherit(os.Environ())
	if err != nil {
		return err
	}
	if state != nil {
		again, err := Inherit(os.Environ())
		return fmt.Sprintf("secret %s, stop %v, loaded twice %v, %v",
			state.GetResumeSecret(), state.GetStop(), again != nil, err)
	}
	file, err := os.Stat(os.Args[0])
	if err != nil {
		return err
	}
	p := Program{Path: os.Args[0], Args: os.Args, Environ: os.Environ(), StopRequested: func() bool {
		if scenario == "replaced" {
			_ = os.Remove(os.Args[0])
			_ = os.Symlink("/bin/sh", os.Args[0])
		}
		return scenario == "stopped"
	}}
	return Checked{path: p.Path, file: file}.Exec(p, &handoverv1.Process{Program: p.Path, ResumeSecret: "s"})
}
