package previous

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"hawser/tests/harness"
)

// A suite selects tests from one package of a release.
type suite struct {
	dir string
	// tests and without are regular expressions for whole names, without the prefix "Test". Each
	// expression in tests must match a test, so that renaming a test does not drop it unnoticed.
	tests, without  []string
	subtestsWithout string // value of the flag -skip
	isAlone         bool   // true if no other package may run at the same time
	// moved has further expressions, keyed by the package that holds their tests in the current version.
	moved map[string][]string
}

// suitesRelease is the release whose directories the suites name.
const suitesRelease = "a56f5b3"

// suites starts with the slowest packages. It leaves out tests that start no hawser binary, need an
// earlier release or another product's server, or measure the node.
var suites = []suite{
	{
		dir:   "tests/protocols",
		tests: []string{".*"},
		without: []string{
			".*OnCentrifugo", "CentrifugoSuiteConfigurations", "RawDowngrade", "RawLoginBesidePreviousRelease",
			"RawIdleMemory",
			// These test the cluster, and mostly wait.
			"BrokenLink", "RollingRestartWithDefaultGrace", "IsolatedNodeReleasesClients", "MoveIsAGapOnlyFromIsolatedNode",
		},
	},
	{
		dir: "tests/manual",
		tests: []string{
			"App.*", "Operate.*", "Reference.*", "PHPTutorial", "Recipes", "RevertDiskImage", "TestingPage",
			"Tutorial", "WebhookReceiver",
		},
		without: []string{
			"AppExamplesWithTools", "OperateSimulator", "OperateSoak", "ReferenceScenarios", "ReferenceTenantAdvice",
		},
	},
	{
		// The console and the demo page are part of the binary, so their old tests do not apply.
		dir:             "tests/browser",
		tests:           []string{"SDK.*", ".*Recipe.*", "EventSource", "LocalPages", "PusherClients", "QuickStart"},
		without:         []string{"DatabaseRecipe(AddsNoConflict|AllowsMigrations)", "NextJSRecipe"},
		subtestsWithout: "^TestSDKState$/^documents_of_earlier",
		isAlone:         true, // Chromium leaves too little CPU time for other packages' nodes
	},
	{
		dir: "tests/messaging",
		tests: []string{
			"GoSDK.*", "BlockedWebSockets", "ClientPublish", "CutWebSockets", "Direct", "FallbackBehindProxy",
			"FallbackKeepsPayloads", "Member.*", "Payloads", "Presence", "Publications", "RPC", "Resume",
			"SharedTLSConfig", "StateOverTheWire", "StateWebhook", "Tickets", "Token.*",
		},
	},
	{dir: "tests/lifecycle", tests: []string{"Starter"}},
	{dir: "edge/client/python", tests: []string{"Node", "Cluster"}},
}

// selectTests returns the suite's tests among all tests of its package.
func (s suite) selectTests(all []string) (selected []string, err error) {
	patterns := slices.Clone(s.tests)
	for _, moved := range s.moved {
		patterns = append(patterns, moved...)
	}
	for _, pattern := range patterns {
		if !slices.ContainsFunc(all, func(name string) bool { return matchesAny(name, pattern) }) {
			return nil, fmt.Errorf("%s has no test that matches Test%s", s.dir, pattern)
		}
	}
	for _, name := range all {
		if matchesAny(name, patterns...) && !matchesAny(name, s.without...) {
			selected = append(selected, name)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("all tests of %s are left out", s.dir)
	}
	return selected, nil
}

func matchesAny(name string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return regexp.MustCompile("^Test(" + pattern + ")$").MatchString(name)
	})
}

// TestMovedTests verifies that the field moved is correct, and says what to do with it after a release.
func TestMovedTests(t *testing.T) {
	for _, s := range suites {
		for dir, patterns := range s.moved {
			if harness.Previous.Name() != suitesRelease {
				t.Errorf("the previous release has changed: move %q from the suite %s to the tests of a suite with the dir %s, "+
					"delete a suite that becomes empty, and update suitesRelease",
					patterns, s.dir, dir)
			}
			if _, err := (suite{dir: dir, tests: patterns}).selectTests(currentTests(t, dir)); err != nil {
				t.Error(err)
			}
		}
	}
}

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w+)\(`)

// currentTests returns the names of a package's tests in the current version.
func currentTests(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, _ := filepath.Glob(harness.FromRoot(dir + "/*_test.go")) // an invalid pattern finds no test
	for _, file := range files {
		for _, match := range testDeclaration.FindAllStringSubmatch(harness.MustRead(t, file), -1) {
			names = append(names, match[1])
		}
	}
	return names
}

func TestSelectTests(t *testing.T) {
	all := []string{"TestA", "TestAB", "TestB", "BenchmarkA"}
	for _, c := range []struct {
		suite suite
		want  []string // nil for an error
	}{
		{suite{tests: []string{"A"}}, []string{"TestA"}},
		{suite{tests: []string{".*"}, without: []string{"A", "C"}}, []string{"TestAB", "TestB"}},
		{suite{tests: []string{"A"}, moved: map[string][]string{"dir": {"B"}}}, []string{"TestA", "TestB"}},
		{suite{tests: []string{"A", "Renamed"}}, nil},
		{suite{tests: []string{"A"}, without: []string{"A"}}, nil},
	} {
		if got, err := c.suite.selectTests(all); !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%+v: got %q and the error %v, want %q", c.suite, got, err, c.want)
		}
	}
}
