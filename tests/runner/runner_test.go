//go:build slow

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

// TestRunner runs a package whose tests end in every possible way.
func TestRunner(t *testing.T) {
	runner := filepath.Join(t.TempDir(), "runner")
	if err := (testkit.Program{Main: "."}).Build(runner); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		run   string
		fails bool
		want  []string
	}{
		{
			"Passes|Skips",
			false,
			[]string{
				"ok  \ttestdata/sample",
				"TestSkips: sample_test.go:",
				"a missing program",
				"s testdata/sample TestPasses",
			},
		},
		{"Passes|Fails", true, []string{"--- FAIL: TestFails", "the reason", "FAIL\ttestdata/sample"}},
		{"Passes|Crashes", true, []string{"panic: the crash", "FAIL\ttestdata/sample"}},
		{"Passes|Leaks", true, []string{"after the tests: a leak", "FAIL\ttestdata/sample"}},
		{"Skips", true, []string{"no test ran"}},
		{"Unknown", true, []string{"no test ran"}},
	} {
		output, err := exec.CommandContext(t.Context(), runner, "-vet=off", "-run", c.run,
			"./testdata/sample").CombinedOutput()
		if failed := err != nil; failed != c.fails || strings.Contains(string(output), "hidden text") {
			t.Errorf("-run %s: got the error %v, want failure %v and no output of a passed test:\n%s",
				c.run, err, c.fails, output)
		}
		for _, want := range c.want {
			if !strings.Contains(string(output), want) {
				t.Errorf("-run %s: the output lacks %q:\n%s", c.run, want, output)
			}
		}
	}
}
