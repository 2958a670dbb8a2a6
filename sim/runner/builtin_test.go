package runner

import (
	"strings"
	"testing"

	"hawser/sim"
	"hawser/sim/scenario"
)

// TestBuiltins verifies that every built-in scenario is named after its file, states its
// guarantee, and can be printed and parsed again.
func TestBuiltins(t *testing.T) {
	promised := map[string]bool{}
	for _, name := range sim.Builtins() {
		text, _ := sim.Builtin(name)
		s, err := Rules(nil).Parse(name+".sim", text)
		if err != nil {
			t.Error(err)
			continue
		}
		if s.Name != name || s.Promise == "" || len(s.Proves) == 0 {
			t.Errorf("%s: scenario %s, promise %q, proves %v: want the name of the file, and both", name, s.Name, s.Promise, s.Proves)
		}
		promise, _, _ := strings.Cut(s.Promise, " ")
		promised[promise] = true
		again, err := scenario.Parse(name, []byte(s.String()))
		if err != nil || again.String() != s.String() {
			t.Errorf("%s: its canonical form reads back as %v, %v", name, again, err)
		}
	}
	for _, promise := range []string{"P1", "P2", "P3", "P4", "P5", "P6", "P7", "P8", "P9", "P14", "P15", "P17"} {
		if !promised[promise] {
			t.Errorf("no scenario has promise %s", promise)
		}
	}
}
