package main

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

// TestOnlyCompleteTestsAreSkipped runs a package whose tests end in every possible way.
func TestOnlyCompleteTestsAreSkipped(t *testing.T) {
	testkit.SkipIfShort(t)
	const sample = "hawser/tests/results/testdata/sample"
	command := exec.CommandContext(t.Context(), "go", "test", "-json", "-vet=off", sample)
	command.Env = append(os.Environ(), "HAWSER_TEST_SAMPLE=1")
	events, _ := command.Output() // the package fails on purpose
	var out strings.Builder
	complete, err := report(bytes.NewReader(events), &out)
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"--- FAIL: TestFails": true,
		"the reason":          true,
		"panic: the crash":    true,
		"FAIL\t" + sample:     true,
		"hidden text":         false,
	} {
		if got := strings.Contains(out.String(), text); got != want {
			t.Errorf("the report contains %q: got %v, want %v:\n%s", text, got, want, &out)
		}
	}
	declared, err := declaredTests([]string{sample})
	if err != nil {
		t.Fatal(err)
	}
	if got := declared[0].tests; len(got) != 9 || got[8] != "Example" {
		t.Errorf("got the tests %v, want seven tests, a fuzz target and one example", got)
	}
	if skip, packages := rest(declared, complete); skip != "^(TestFails|TestPasses)$" || !slices.Equal(packages, []string{sample}) {
		t.Errorf("got the pattern %s and the packages %v", skip, packages)
	}
}

func TestRest(t *testing.T) {
	declared := []declaration{
		{"c", []string{"TestSame", "TestDone", "TestNew"}},
		{"b", []string{"TestOnly"}},
		{"a", []string{"TestSame"}},
	}
	skip, packages := rest(declared, []string{"c TestSame", "c TestDone", "b TestOnly"})
	if skip != "^(TestDone)$" || !slices.Equal(packages, []string{"c", "a"}) {
		t.Errorf("got the pattern %s and the packages %v", skip, packages)
	}
}

func TestMessagesFollowTheLogs(t *testing.T) {
	const message, log, result = "    a_test.go:1: the reason\n", `        {"time":"now"}` + "\n", "--- FAIL: TestA (1s)\n"
	for output, want := range map[string]string{
		message + log + result: message + log + message + result,
		message + result:       message + result,
		message + log:          message + log,
	} {
		if got := withMessagesLast(output); got != want {
			t.Errorf("got:\n%s\nwant:\n%s", got, want)
		}
	}
}
