//go:build slow

package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"hawser/edge/client/js"
)

// TestWorkflowChecksTheTag runs the release workflow's check as a runner would.
func TestWorkflowChecksTheTag(t *testing.T) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip(err)
	}
	text, err := os.ReadFile("../../.github/workflows/release.yml")
	if err != nil {
		t.Fatal(err)
	}
	type step struct{ Name, Run string }
	var workflow struct {
		Jobs map[string]struct{ Steps []step }
	}
	if err := yaml.Unmarshal(text, &workflow); err != nil {
		t.Fatal(err)
	}
	steps := workflow.Jobs["release"].Steps
	i := slices.IndexFunc(steps, func(s step) bool { return s.Name == "Check the tag" })
	if i < 0 {
		t.Fatal("the workflow has no step that checks the tag")
	}
	release := "v" + js.Version()
	for _, tag := range []string{release, release + "-rc.1", release + "0", "v0.0.1"} {
		check := exec.CommandContext(t.Context(), "bash", "-ec", steps[i].Run)
		check.Dir, check.Env = "../..", append(os.Environ(), "GITHUB_REF_NAME="+tag)
		out, err := check.CombinedOutput()
		if tag == release && err != nil {
			t.Errorf("%s was refused: %v\n%s", tag, err, out)
		}
		isRefused := err != nil && strings.Contains(string(out), "the tag is "+tag)
		if tag != release && !isRefused {
			t.Errorf("%s: got %v and %q, want a failure that names the tag", tag, err, out)
		}
	}
}
