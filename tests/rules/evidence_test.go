package rules

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const evidencePage = "tests/EVIDENCE.md"

// withoutNATS stands in for the tests of a guarantee that NATS cannot affect.
const withoutNATS = "Does not involve NATS"

var (
	// testReference matches a package or a test name. A test belongs to the package that was named last.
	testReference = regexp.MustCompile("`([a-z/]+)`|\\bTest[A-Z]\\w*")
	// embeddedItem matches the list item with a numbered guarantee's tests on embedded NATS.
	embeddedItem = regexp.MustCompile(`(?m)^- Embedded NATS: (.*(?:\n  .*)*)`)
	// tableRow matches the first two cells of a row.
	tableRow = regexp.MustCompile(`(?m)^\| ([^|]+) \|([^|]*)\|`)
)

// externalNATSNames lists the names with which a test starts external NATS servers.
var externalNATSNames = []string{"ExternalNATS", "StartNATS", "StartConfiguredNATS"}

// testFunction names a function in the test files of a package.
type testFunction struct{ dir, name string }

// TestGuaranteesNameTests verifies that the tests cited as evidence for the guarantees exist, and that each
// guarantee has one that runs whole nodes with embedded NATS.
func TestGuaranteesNameTests(t *testing.T) {
	functions := map[testFunction]*ast.FuncDecl{}
	for _, f := range sourceFiles(t) {
		for name, d := range f.functions {
			if f.test {
				functions[testFunction{f.dir, name}] = d
			}
		}
	}
	page := readFile(t, evidencePage)
	for _, test := range citedTests(page) {
		if functions[test] == nil {
			t.Errorf("%s: package %s has no %s", evidencePage, test.dir, test.name)
		}
	}
	for guarantee, text := range embeddedEvidence(page) {
		tests := citedTests(text)
		if len(tests) == 0 && text != withoutNATS {
			t.Errorf("%s: %q names no test on embedded NATS", evidencePage, guarantee)
		}
		for _, test := range tests {
			runsNodes := within(test.dir, "tests") || test.dir == "edge/node"
			if !runsNodes || usesExternalNATS(functions, test, map[testFunction]bool{}) {
				t.Errorf("%s: %q: %s %s does not run nodes with embedded NATS", evidencePage, guarantee, test.dir, test.name)
			}
		}
	}
}

func citedTests(text string) (all []testFunction) {
	dir := ""
	for _, m := range testReference.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			dir = m[1]
		} else {
			all = append(all, testFunction{dir, m[0]})
		}
	}
	return all
}

// embeddedEvidence returns the text that lists the tests on embedded NATS, by guarantee. A section is either one
// guarantee, or a table with a row for each.
func embeddedEvidence(page string) map[string]string {
	all := map[string]string{}
	for _, section := range strings.Split(page, "\n## ")[1:] {
		if rows := tableRow.FindAllStringSubmatch(section, -1); rows != nil {
			for _, row := range rows[1:] {
				all[row[1]] = strings.TrimSpace(row[2])
			}
			continue
		}
		title, _, _ := strings.Cut(section, "\n")
		all[title] = ""
		if item := embeddedItem.FindStringSubmatch(section); item != nil {
			all[title] = item[1]
		}
	}
	return all
}

// usesExternalNATS reports whether a function, or a function of its package that it uses, starts external NATS.
func usesExternalNATS(functions map[testFunction]*ast.FuncDecl, f testFunction, seen map[testFunction]bool) (uses bool) {
	if functions[f] == nil || seen[f] {
		return false
	}
	seen[f] = true
	ast.Inspect(functions[f], func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok && !uses {
			uses = slices.Contains(externalNATSNames, id.Name) || usesExternalNATS(functions, testFunction{f.dir, id.Name}, seen)
		}
		return !uses
	})
	return uses
}
