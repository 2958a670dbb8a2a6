// Command results lets CI run each test only once, although it has one step with the race
// detector and one without.
//
//	go test -json PACKAGES | results report FILE
//	results rest FILE PACKAGES
//
// The report command prints the output of go test as if -json were absent, followed by the
// slowest tests. It writes the names of the complete tests to FILE. A test is complete if it
// ended, was not skipped in whole or in part, and did not reduce its work (see testkit.Sampled).
//
// The rest command prints a pattern for go test -skip, and then each package that has a test
// that is not in FILE. It lists the tests that a build without the race detector contains, so a
// test that the first step omitted for any reason runs in the second.
package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "results:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "report":
		complete, err := report(os.Stdin, os.Stdout)
		return errors.Join(err, os.WriteFile(args[1], []byte(strings.Join(complete, "\n")), 0o600))
	case len(args) > 2 && args[0] == "rest":
		complete, err := os.ReadFile(args[1])
		if err != nil {
			return err
		}
		declared, err := declaredTests(args[2:])
		if err != nil {
			return err
		}
		skip, packages := rest(declared, strings.Split(string(complete), "\n"))
		_, err = fmt.Println(strings.Join(append([]string{skip}, packages...), "\n"))
		return err
	}
	return errors.New("usage: results report FILE, or results rest FILE PACKAGE")
}

// testID identifies a top-level test in FILE.
func testID(pkg, test string) string { return pkg + " " + test }
