package previous

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// testRun describes what happened to a selected top-level test.
type testRun struct {
	name      string
	outcomes  map[string]string // see testrun.Test; nil if the test did not start
	output    string
	ranBinary bool
}

// judge returns the problems of a test, given the corrections for the test and its subtests.
func (r testRun) judge(expected []correction, maySkip bool) (problems []string) {
	if r.outcomes == nil {
		return []string{r.name + " did not start"}
	}
	for _, name := range slices.Sorted(maps.Keys(r.outcomes)) {
		isExpected := slices.ContainsFunc(expected, func(c correction) bool { return c.test == name })
		switch outcome := r.outcomes[name]; {
		case outcome == "":
			problems = append(problems, name+" did not end")
		case outcome == "skip" && !maySkip:
			problems = append(problems, name+" was skipped")
		case outcome == "fail" && !isExpected && !r.hasFailedSubtest(name):
			problems = append(problems, name+" failed")
		}
	}
	if r.outcomes[r.name] == "skip" {
		return problems
	}
	if !r.ranBinary {
		problems = append(problems, r.name+" did not run the binary")
	}
	for _, c := range expected {
		switch outcome, exists := r.outcomes[c.test]; {
		case !exists:
			problems = append(problems, c.test+" is listed as a correction, but did not run")
		case outcome == "pass":
			problems = append(problems, c.test+" is listed as a correction, but passed")
		case outcome == "fail" && !strings.Contains(r.output, c.message):
			problems = append(problems, fmt.Sprintf("%s failed without the message %q", c.test, c.message))
		}
	}
	return problems
}

func (r testRun) hasFailedSubtest(parent string) bool {
	for name, outcome := range r.outcomes {
		if outcome == "fail" && strings.HasPrefix(name, parent+"/") {
			return true
		}
	}
	return false
}

// topLevel returns the name of the top-level test that the correction belongs to.
func (c correction) topLevel() string {
	name, _, _ := strings.Cut(c.test, "/")
	return name
}

// validate returns an error unless the correction is complete and belongs to one of the selected
// tests, which are listed by directory.
func (c correction) validate(selected map[string][]string) error {
	if c.message == "" || c.reason == "" {
		return errors.New("a correction needs a message and a reason")
	}
	if !slices.Contains(selected[c.dir], c.topLevel()) {
		return errors.New("the test does not exist or is not selected")
	}
	return nil
}

func TestJudge(t *testing.T) {
	type outcomes = map[string]string
	listed := []correction{{test: "T/a", message: "got 102"}}
	for _, c := range []struct {
		outcomes outcomes
		expected []correction
		want     string
	}{
		{outcomes{"T": "pass", "T/a": "pass"}, nil, ""},
		{nil, nil, "T did not start"},
		{outcomes{"T": ""}, nil, "T did not end"},
		{outcomes{"T": "fail"}, nil, "T failed"},
		{outcomes{"T": "skip"}, nil, "T was skipped"},
		{outcomes{"T": "pass", "T/a": "skip"}, nil, "T/a was skipped"},
		{outcomes{"T": "fail", "T/a": "fail"}, listed, ""},
		{outcomes{"T": "fail", "T/a": "fail", "T/ab": "fail"}, listed, "T/ab failed"},
		{outcomes{"T": "fail", "T/a": "fail", "T/a/b": "fail"}, listed, "T/a/b failed"},
		{outcomes{"T": "pass", "T/a": "pass"}, listed, "T/a is listed as a correction, but passed"},
		{outcomes{"T": "pass"}, listed, "T/a is listed as a correction, but did not run"},
		{outcomes{"T": "fail"}, []correction{{test: "T", message: "103"}}, `T failed without the message "103"`},
	} {
		r := testRun{name: "T", outcomes: c.outcomes, output: "got 102, want 0", ranBinary: true}
		if got := strings.Join(r.judge(c.expected, false), "; "); got != c.want {
			t.Errorf("%q with %+v: got %q, want %q", c.outcomes, c.expected, got, c.want)
		}
	}
	if got := (testRun{name: "T", outcomes: outcomes{"T": "pass"}}).judge(nil, true); len(got) != 1 {
		t.Errorf("a test that passed without the binary: got %q, want one problem", got)
	}
	if got := (testRun{name: "T", outcomes: outcomes{"T": "skip"}}).judge(listed, true); len(got) != 0 {
		t.Errorf("a test that may be skipped: got %q, want no problem", got)
	}
}

func TestValidateCorrection(t *testing.T) {
	selected := map[string][]string{"tests": {"TestA"}}
	for c, isValid := range map[correction]bool{
		{"tests", "TestA/b", "message", "reason"}: true,
		{"tests", "TestB", "message", "reason"}:   false,
		{"other", "TestA", "message", "reason"}:   false,
		{"tests", "TestA", "", "reason"}:          false,
		{"tests", "TestA", "message", ""}:         false,
	} {
		if err := c.validate(selected); (err == nil) != isValid {
			t.Errorf("%+v: got the error %v, want valid %v", c, err, isValid)
		}
	}
}
