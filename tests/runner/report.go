package main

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

// result is the outcome of one package.
type result struct {
	name    string
	tests   []*test
	outside strings.Builder // output that belongs to no test
	took    time.Duration
	err     error
}

// test is a top-level test with its subtests.
type test struct {
	pkg, name string
	output    strings.Builder
	result    string // pass, fail or skip; empty until the test ends
	seconds   float64
}

func (r *result) readEvents(in io.Reader) error {
	byName := map[string]*test{}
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
			byName[name] = &test{pkg: r.name, name: name}
			r.tests = append(r.tests, byName[name])
		}
		byName[name].record(e)
	}
}

func (t *test) record(e event) {
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			t.output.WriteString(e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == t.name && t.result != "fail" { // with -count, a later pass must not hide a failure
			t.result, t.seconds = e.Action, e.Elapsed
		}
	}
}

// print prints the result of a package. If it failed, the output of its failed and unfinished
// tests comes first. A panic or a timeout is part of the output of one of these.
func (r *result) print(out io.Writer) {
	if r.err == nil {
		fmt.Fprintf(out, "ok  \t%s\t%.3fs\n", r.name, r.took.Seconds())
		return
	}
	for _, t := range r.tests {
		if t.showsFailure() {
			fmt.Fprint(out, withMessagesLast(t.output.String()))
		}
	}
	fmt.Fprintf(out, "%s%v\nFAIL\t%s\t%.3fs\n", &r.outside, r.err, r.name, r.took.Seconds())
}

// printSummary lists the skipped tests with their reasons, and then the slowest tests.
func printSummary(out io.Writer, tests []*test) {
	const slowest = 10
	for _, t := range tests {
		if t.result == "skip" {
			reason, _, _ := strings.Cut(strings.TrimSpace(t.output.String()), "\n")
			fmt.Fprintf(out, "skipped      %s %s: %s\n", t.pkg, t.name, reason)
		}
	}
	slices.SortStableFunc(tests, func(a, b *test) int { return cmp.Compare(b.seconds, a.seconds) })
	for _, t := range tests[:min(slowest, len(tests))] {
		fmt.Fprintf(out, "took %5.0f s %s %s\n", t.seconds, t.pkg, t.name)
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
func (t *test) showsFailure() bool {
	text := t.output.String()
	return t.result == "fail" || t.result == "" ||
		strings.Contains(text, "DATA RACE") || strings.Contains(text, "\ngoroutine ")
}
