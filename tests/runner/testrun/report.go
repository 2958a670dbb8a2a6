package testrun

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// event is one line of the output of test2json. See go doc test2json.
type event struct {
	Action, Test, Output string
	Elapsed              float64 // seconds
}

// Result is the outcome of one package.
type Result struct {
	Tests []*Test // in the order in which they started
	Err   error   // nil if the binary exited with status 0

	name    string
	outside strings.Builder // output that belongs to no test
	took    time.Duration
}

// Test is a top-level test with its subtests.
type Test struct {
	Name string
	// Outcomes has "pass", "fail" or "skip" for the full name of the test and of each subtest. The
	// outcome is empty if the test has started but not ended.
	Outcomes map[string]string

	pkg     string
	output  strings.Builder
	seconds float64
}

// Outcome returns the outcome of the top-level test.
func (t *Test) Outcome() string { return t.Outcomes[t.Name] }

// Output returns the output of the test and its subtests.
func (t *Test) Output() string { return withMessagesLast(t.output.String()) }

func (r *Result) readEvents(in io.Reader) error {
	byName := map[string]*Test{}
	for events := json.NewDecoder(in); ; {
		var e event
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		name, _, _ := strings.Cut(e.Test, "/")
		if name == "" {
			r.outside.WriteString(e.Output)
			continue
		}
		if byName[name] == nil {
			byName[name] = &Test{Name: name, Outcomes: map[string]string{}, pkg: r.name}
			r.Tests = append(r.Tests, byName[name])
		}
		byName[name].record(e)
	}
}

func (t *Test) record(e event) {
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output.WriteString(e.Output)
		}
	case "run":
		if _, isRepeated := t.Outcomes[e.Test]; !isRepeated {
			t.Outcomes[e.Test] = ""
		}
	case "pass", "fail", "skip":
		if t.Outcomes[e.Test] == "fail" {
			return // with -count, a later pass must not hide a failure
		}
		t.Outcomes[e.Test] = e.Action
		if e.Test == t.Name {
			t.seconds = e.Elapsed
		}
	}
}

// Print prints the result of a package. If it failed, the output of its failed and unfinished
// tests comes first. A panic or a timeout is part of the output of one of these.
func (r *Result) Print(out io.Writer) {
	if r.Err == nil {
		fmt.Fprintf(out, "ok  \t%s\t%.3fs\n", r.name, r.took.Seconds())
		return
	}
	for _, t := range r.Tests {
		if t.showsFailure() {
			fmt.Fprint(out, t.Output())
		}
	}
	fmt.Fprintf(out, "%s%v\nFAIL\t%s\t%.3fs\n", &r.outside, r.Err, r.name, r.took.Seconds())
}

// PrintSummary lists the skipped tests with their reasons, and then the slowest tests.
func PrintSummary(out io.Writer, tests []*Test) {
	const slowest = 10
	for _, t := range tests {
		if t.Outcome() == "skip" {
			reason, _, _ := strings.Cut(strings.TrimSpace(t.output.String()), "\n")
			fmt.Fprintf(out, "skipped      %s %s: %s\n", t.pkg, t.Name, reason)
		}
	}
	slices.SortStableFunc(tests, func(a, b *Test) int { return cmp.Compare(b.seconds, a.seconds) })
	for _, t := range tests[:min(slowest, len(tests))] {
		fmt.Fprintf(out, "took %5.0f s %s %s\n", t.seconds, t.pkg, t.Name)
	}
}

// withMessagesLast repeats the messages that precede the logs of a failed test's nodes, directly
// before the result. A truncated CI log then still shows why the test failed.
func withMessagesLast(output string) string {
	const most = 12
	before, result, failed := strings.Cut(output, "\n--- FAIL: ")
	messages, _, hasLogs := strings.Cut(before, `{"time":`)
	if !failed || !hasLogs {
		return output
	}
	lines := strings.Split(strings.TrimRight(messages, " \n"), "\n")
	return before + "\n" + strings.Join(lines[max(0, len(lines)-most):], "\n") + "\n--- FAIL: " + result
}

// showsFailure reports whether the output of t can explain why its package failed. A goroutine
// can crash or race while a test that then passes is the current one.
func (t *Test) showsFailure() bool {
	text := t.output.String()
	return t.Outcome() == "fail" || t.Outcome() == "" ||
		strings.Contains(text, "DATA RACE") || strings.Contains(text, "\ngoroutine ")
}
