// Command runner is go test in two phases: it builds all test binaries first, and then runs them.
// Nodes keep their real timeouts in tests, and can miss them if a compiler or linker runs beside
// them.
//
//	go run ./tests/runner [flags and packages of go test]
//
// The runner prints the result of each package and the output of failed tests. It ends with the
// skipped tests and the slowest tests. The exit status is 0 if all packages passed and at least
// one test ran.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"hawser/tests/runner/testrun"
)

func main() {
	var err error
	if len(os.Args) > 3 && os.Args[1] == keepArgument {
		err = keepBinary(os.Args[2], os.Args[3], os.Args[4:])
	} else {
		err = buildAndRun(os.Args[1:], os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(1)
	}
}

func buildAndRun(args []string, out io.Writer) error {
	dir, err := os.MkdirTemp("", "hawser-runner-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	binaries, err := build(dir, args)
	if err != nil {
		return err
	}
	return runAll(binaries, out)
}

// runAll runs the binaries and reports their results.
func runAll(binaries []testrun.Binary, out io.Writer) error {
	var all []*testrun.Test
	hasFailed := false
	testrun.RunAll(binaries, func(_ testrun.Binary, r *testrun.Result) {
		r.Print(out)
		all = append(all, r.Tests...)
		hasFailed = hasFailed || r.Err != nil
	})
	testrun.PrintSummary(out, all)
	switch {
	case hasFailed:
		return errors.New("a package failed")
	case !slices.ContainsFunc(all, func(t *testrun.Test) bool { return t.Outcome() == "pass" }):
		return errors.New("no test ran")
	}
	return nil
}
