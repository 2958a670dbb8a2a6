package previous

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
)

// A suite selects tests from one package of a release.
type suite struct {
	dir string
	// tests and without are regular expressions for whole names, without the prefix "Test". Each
	// expression in tests must match a test, so that renaming a test does not drop it unnoticed.
	tests, without  []string
	subtestsWithout string // value of the flag -skip
	isAlone         bool   // true if no other package may run at the same time
}

// suites starts with the slowest packages. It leaves out tests that start no hawser binary, need an
// earlier release or another product's server, or measure the node.
var suites = []suite{
	{
		dir:   "tests/protocols",
		tests: []string{".*"},
		without: []string{
			".*OnCentrifugo", "CentrifugoSuiteConfigurations", "RawDowngrade", "RawLoginBesidePreviousRelease",
			"RawIdleMemory",
			"BrokenLink", "RollingRestartWithDefaultGrace", // these test the cluster, and mostly wait
		},
	},
	{
		dir:   "tests/manual",
		tests: []string{"App.*", "Operate.*", "Reference.*"},
		without: []string{
			"AppExamplesWithTools", "OperateSimulator", "OperateSoak", "ReferenceScenarios", "ReferenceTenantAdvice",
		},
	},
	{
		// The console and the demo page are part of the binary, so their old tests do not apply.
		dir:             "tests/browser",
		tests:           []string{"SDK.*", ".*Recipe.*", "EventSource", "LocalPages", "PusherClients", "QuickStart"},
		without:         []string{"DatabaseRecipe(AddsNoConflict|AllowsMigrations)"},
		subtestsWithout: "^TestSDKState$/^documents_(and_0|of_earlier)",
		isAlone:         true, // Chromium leaves too little CPU time for other packages' nodes
	},
	{
		dir: "tests",
		tests: []string{
			// The Go SDK and the wire protocol.
			"GoSDK.*", "BlockedWebSockets", "ClientPublish", "Direct", "Member.*", "Payloads", "Presence",
			"Publications", "RPC", "Resume", "StateOverTheWire", "StateWebhook", "Tickets", "Token.*",
			// The manual.
			"PHPTutorial", "Recipes", "Starter", "TestingPage", "Tutorial", "WebhookReceiver",
		},
	},
	{dir: "edge/client/python", tests: []string{"Node", "Cluster"}},
}

// selectTests returns the suite's tests among all tests of its package.
func (s suite) selectTests(all []string) (selected []string, err error) {
	for _, pattern := range s.tests {
		if !slices.ContainsFunc(all, func(name string) bool { return matchesAny(name, pattern) }) {
			return nil, fmt.Errorf("%s has no test that matches Test%s", s.dir, pattern)
		}
	}
	for _, name := range all {
		if matchesAny(name, s.tests...) && !matchesAny(name, s.without...) {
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

func TestSelectTests(t *testing.T) {
	all := []string{"TestA", "TestAB", "TestB", "BenchmarkA"}
	for _, c := range []struct {
		suite suite
		want  []string // nil for an error
	}{
		{suite{tests: []string{"A"}}, []string{"TestA"}},
		{suite{tests: []string{".*"}, without: []string{"A", "C"}}, []string{"TestAB", "TestB"}},
		{suite{tests: []string{"A", "Renamed"}}, nil},
		{suite{tests: []string{"A"}, without: []string{"A"}}, nil},
	} {
		if got, err := c.suite.selectTests(all); !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%+v: got %q and the error %v, want %q", c.suite, got, err, c.want)
		}
	}
}
