package testrun

import (
	"maps"
	"os"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.Run(m)) }

func TestOutcomesOfSubtests(t *testing.T) {
	const events = `
		{"Action":"run","Test":"TestA"}
		{"Action":"run","Test":"TestA/repeated"} {"Action":"fail","Test":"TestA/repeated"}
		{"Action":"run","Test":"TestA/repeated"} {"Action":"pass","Test":"TestA/repeated"}
		{"Action":"run","Test":"TestA/skipped"} {"Action":"skip","Test":"TestA/skipped"}
		{"Action":"run","Test":"TestA/hung"}`
	var r Result
	if err := r.readEvents(strings.NewReader(events)); err != nil || len(r.Tests) != 1 {
		t.Fatalf("got %d tests and the error %v, want one test", len(r.Tests), err)
	}
	want := map[string]string{"TestA": "", "TestA/repeated": "fail", "TestA/skipped": "skip", "TestA/hung": ""}
	if got := r.Tests[0].Outcomes; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMessagesFollowTheLogs(t *testing.T) {
	const message, log, result = "    a_test.go:1: the reason\n", `        {"time":"now"}` +
		"\n", "--- FAIL: TestA (1s)\n"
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
