package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"hawser/tests/testkit"
)

// event is one line of the output of go test -json. See go doc test2json.
type event struct {
	Action, Package, Test, Output, Key string
	Elapsed                            float64 // seconds
}

// test is a top-level test with its subtests, or the part of a package outside its tests.
type test struct {
	pkg, name string
	output    strings.Builder
	result    string // pass, fail or skip; empty until the test ends
	partial   bool
	seconds   float64
}

// slowest is the number of tests in the list at the end of a report.
const slowest = 15

// report copies the results from in to out and returns the IDs of the complete tests.
func report(in io.Reader, out io.Writer) (complete []string, err error) {
	tests := map[string]*test{}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<20) // test2json splits long output
	for lines.Scan() {
		var e event
		switch {
		case json.Unmarshal(lines.Bytes(), &e) != nil:
			fmt.Fprintln(out, lines.Text())
		case e.Package == "": // output of the compiler
			fmt.Fprint(out, e.Output)
		default:
			name, _, _ := strings.Cut(e.Test, "/")
			id := testID(e.Package, name)
			if tests[id] == nil {
				tests[id] = &test{pkg: e.Package, name: name}
			}
			if t := tests[id]; t.record(e) && name == "" {
				printPackage(out, t, tests)
			}
		}
	}
	maps.DeleteFunc(tests, func(_ string, t *test) bool { return t.name == "" || t.result == "" })
	for _, id := range slices.Sorted(maps.Keys(tests)) {
		if !tests[id].partial {
			complete = append(complete, id)
		}
	}
	byTime := slices.SortedFunc(maps.Values(tests), func(a, b *test) int { return cmp.Compare(b.seconds, a.seconds) })
	for _, t := range byTime[:min(slowest, len(byTime))] {
		fmt.Fprintf(out, "slow %4.0f s  %s %s\n", t.seconds, t.pkg, t.name)
	}
	return complete, lines.Err()
}

// record applies an event and reports whether it ended t.
func (t *test) record(e event) bool {
	t.partial = t.partial || e.Action == "skip" || e.Action == "attr" && e.Key == testkit.ReducedAttr
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
			t.output.WriteString(e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == t.name {
			t.result, t.seconds = e.Action, e.Elapsed
			return true
		}
	}
	return false
}

// printPackage prints the result of a package. If it failed, the output of its failed and
// unfinished tests comes first. A panic or a timeout is part of the output of one of these.
func printPackage(out io.Writer, pkg *test, tests map[string]*test) {
	text := pkg.output.String()
	if pkg.result != "fail" {
		fmt.Fprint(out, text[strings.LastIndexByte(strings.TrimSuffix(text, "\n"), '\n')+1:])
		return
	}
	for _, id := range slices.Sorted(maps.Keys(tests)) {
		if t := tests[id]; t.pkg == pkg.pkg && t != pkg && t.showsFailure() {
			fmt.Fprint(out, withMessagesLast(t.output.String()))
		}
	}
	fmt.Fprint(out, text)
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
	return t.result == "fail" || t.result == "" || strings.Contains(text, "DATA RACE") || strings.Contains(text, "\ngoroutine ")
}
