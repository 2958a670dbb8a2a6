package mutant

import (
	"go/parser"
	"go/token"
	"os"
	"testing"

	"hawser/sim"
	"hawser/sim/runner"
	"hawser/sim/scenario"
)

// TestAnchors keeps the mutants in step with the code that they change.
func TestAnchors(t *testing.T) {
	files, err := graftAll()
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		if _, err := parser.ParseFile(token.NewFileSet(), name, text, 0); err != nil {
			t.Error(err)
		}
	}
	names := make(map[string]bool)
	for _, m := range mutants {
		if names[m.name] || len(m.tries) == 0 || m.wants == "" {
			t.Errorf("%s: want a name of its own, a scenario, and what is to break", m.name)
		}
		names[m.name] = true
		for _, try := range m.tries {
			if try == schedules || try.tier == testsTier {
				continue
			}
			text, _ := sim.Builtin(try.scenario)
			s, err := runner.Rules(nil).Parse(try.scenario, text)
			if err == nil {
				_, err = s.On(scenario.Tier(try.tier))
			}
			if err != nil {
				t.Errorf("%s: %v", m.name, err)
			}
		}
	}
}

// TestTable wants a measured row in the document for each mutant, and no other.
func TestTable(t *testing.T) {
	text, err := os.ReadFile(designFile)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := readTable(string(text))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range mutants {
		if rows[m.name] == "" {
			t.Errorf("%s has no row for the mutant %s: run go test -tags slow ./sim/mutant -run TestHunt -mutants %s "+
				"-rewrite -timeout 0", designFile, m.name, m.name)
		}
		delete(rows, m.name)
	}
	for name := range rows {
		t.Errorf("%s has a row for %s, which is no mutant: remove it", designFile, name)
	}
}
