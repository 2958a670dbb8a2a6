package fleet

import (
	"strings"
	"testing"

	"hawser/proto/cause"
)

// TestCauses_MatchDefinition verifies that the model counts the same causes as the journal.
// The model also counts clients that give up on a paused or slow node, which the definition
// includes but the journal cannot recognize.
func TestCauses_MatchDefinition(t *testing.T) {
	for c := range numCauses {
		want := Causes[c].Code.IsDisconnect(cause.EndNode) || c == NodePaused || c == JitterTimeout
		if got := Causes[c].Group == Fabric; got != want {
			t.Errorf("%v counts as a disconnect: got %v, want %v", c, got, want)
		}
	}
}

func TestFormatPercent(t *testing.T) {
	for p, want := range map[float64]string{
		0:         "0%",
		0.0000584: "0.000058%",
		0.002:     "0.0020%",
		0.09996:   "0.10%",
		36.4:      "36%",
		100:       "100%",
	} {
		if got := formatPercent(p); got != want {
			t.Errorf("formatPercent(%v) = %q, want %q", p, got, want)
		}
	}
}

// TestCauses verifies that every cause has a name, a description and a valid close code.
func TestCauses(t *testing.T) {
	for c := range numCauses {
		info := Causes[c]
		if info.Name == "" || !strings.HasSuffix(info.Sentence, ".") || cause.Of(info.Code).Code != info.Code {
			t.Errorf("%d: %+v: want a name, a sentence and a code of the table", c, info)
		}
	}
}

// TestPopulations verifies that the built-in populations are valid.
func TestPopulations(t *testing.T) {
	for _, p := range Populations {
		if err := p.validate(); err != nil {
			t.Errorf("%s: %v", p.Name, err)
		}
	}
}

// BenchmarkWeek simulates the default fleet with a different seed in each iteration.
func BenchmarkWeek(b *testing.B) {
	for c := DefaultConfig(); b.Loop(); c.Seed++ {
		run(b, c)
	}
}
