//go:build slow

package previous

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/runner/testrun"
)

var (
	binaryFlag = flag.String("binary", "", "absolute path of the hawser binary; the default is the current version")
	testsFlag  = flag.String("tests", "", "run only those tests of the release that match this regular expression")
)

func TestMain(m *testing.M) { os.Exit(harness.RunTests(m)) }

func TestPreviousRelease(t *testing.T) {
	tree, hawser := prepareTree(t, harness.Previous), chooseBinary(t)
	only, err := regexp.Compile(*testsFlag)
	must(t, err)

	// Nodes can miss their deadlines beside a compiler, so all packages are built first.
	var packages []*oldPackage
	selected := map[string][]string{}
	for _, s := range suites {
		p := buildPackage(t, tree, s)
		selected[s.dir] = slices.Clone(p.tests)
		p.tests = slices.DeleteFunc(p.tests, func(name string) bool { return !only.MatchString(name) })
		if len(p.tests) > 0 {
			p.writeScripts(t, hawser)
			packages = append(packages, p)
		}
	}
	if len(packages) == 0 {
		t.Fatalf("no selected test matches %q", only)
	}
	for _, c := range corrections {
		if err := c.validate(selected); err != nil {
			t.Errorf("correction for %s %s: %v", c.dir, c.test, err)
		}
	}
	runPackages(t, tree, packages, corrections)
}

// runPackages runs the packages and checks their results.
func runPackages(t *testing.T, tree string, packages []*oldPackage, expected []correction) {
	t.Chdir(tree) // the results name each package relative to the working directory

	batches := [][]testrun.Binary{nil} // the first batch has the packages that may run together
	byPath := map[string]*oldPackage{}
	for _, p := range packages {
		byPath[p.path] = p
		if p.suite.isAlone {
			batches = append(batches, []testrun.Binary{p.binary(tree)})
		} else {
			batches[0] = append(batches[0], p.binary(tree))
		}
	}
	var all []*testrun.Test
	for _, batch := range batches {
		testrun.RunAll(batch, func(b testrun.Binary, result *testrun.Result) {
			byPath[b.Path].check(t, result, expected)
			all = append(all, result.Tests...)
		})
	}
	testrun.PrintSummary(t.Output(), all)
}

func chooseBinary(t *testing.T) string {
	t.Helper()
	if *binaryFlag == "" {
		return harness.HawserBinary(t)
	}
	if !filepath.IsAbs(*binaryFlag) {
		t.Fatalf("-binary %q is not an absolute path", *binaryFlag)
	}
	return *binaryFlag
}

// oldPackage is the test binary of one suite.
type oldPackage struct {
	suite   suite
	path    string
	tests   []string // names of the tests to run
	scripts string   // has a directory for each test
}

func buildPackage(t *testing.T, tree string, s suite) *oldPackage {
	t.Helper()
	dir := t.TempDir()
	p := &oldPackage{suite: s, path: filepath.Join(dir, filepath.Base(s.dir)+".test"), scripts: dir}
	run(t, tree, "go", "test", "-c", "-tags=slow", "-vet=off", "-ldflags=-w", "-o", p.path, "./"+s.dir)
	var err error
	p.tests, err = s.selectTests(strings.Fields(run(t, filepath.Join(tree, s.dir), p.path, "-test.list=.")))
	must(t, err)
	return p
}

// writeScripts writes the script of each test, which creates a marker file and becomes hawser.
func (p *oldPackage) writeScripts(t *testing.T, hawser string) {
	t.Helper()
	for _, test := range p.tests {
		dir := filepath.Join(p.scripts, test)
		script := fmt.Sprintf("#!/bin/sh\n: >%s\nexec %s \"$@\"\n", quote(p.marker(test)), quote(hawser))
		must(t, os.Mkdir(dir, 0o700))
		must(t, os.WriteFile(filepath.Join(dir, "hawser"), []byte(script), 0o700))
	}
}

func (p *oldPackage) marker(test string) string { return filepath.Join(p.scripts, test, "ran") }

// quote returns a word of the shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

func (p *oldPackage) binary(tree string) testrun.Binary {
	return testrun.Binary{
		Path: p.path,
		Dir:  filepath.Join(tree, p.suite.dir),
		Args: []string{
			"-test.run=^(" + strings.Join(p.tests, "|") + ")$",
			"-test.skip=" + p.suite.subtestsWithout,
			"-test.parallel=6",
			"-test.timeout=20m",
		},
		Environ: []string{scriptsVariable + "=" + p.scripts},
	}
}

// check fails the test unless the package's result differs from a success by exactly the corrections.
func (p *oldPackage) check(t *testing.T, result *testrun.Result, expected []correction) {
	counts := map[string]int{}
	for _, name := range p.tests {
		r := p.findRun(result, name)
		counts[r.outcomes[name]]++
		own := slices.DeleteFunc(slices.Clone(expected), func(c correction) bool {
			return c.dir != p.suite.dir || c.topLevel() != name
		})
		if problems := r.judge(own, !requiresClients()); len(problems) > 0 {
			t.Errorf("%s: %s\n%s", p.suite.dir, strings.Join(problems, "; "), r.output)
		}
	}
	t.Logf("%s: %d passed, %d failed, %d skipped", p.suite.dir, counts["pass"], counts["fail"], counts["skip"])
	if counts["pass"]+counts["fail"] == 0 {
		t.Errorf("%s: no test ran", p.suite.dir)
	}
	if result.Err != nil && counts["fail"] == 0 {
		t.Errorf("%s failed outside of its tests:", p.suite.dir)
		result.Print(t.Output())
	}
}

func (p *oldPackage) findRun(result *testrun.Result, name string) testRun {
	_, err := os.Stat(p.marker(name))
	r := testRun{name: name, ranBinary: err == nil}
	for _, test := range result.Tests {
		if test.Name == name {
			r.outcomes, r.output = test.Outcomes, test.Output()
		}
	}
	return r
}
