//go:build slow

package simulate

import (
	"strings"
	"testing"
)

func TestSimRun(t *testing.T) {
	files := map[string]string{
		"calm.sim":   calm,
		"grim.sim":   grim,
		"stuck.sim":  stuck,
		"dear.sim":   dear,
		"fickle.sim": fickle,
	}
	for _, test := range []struct {
		words string
		code  int
		want  []string // expected substrings of the output
	}{
		{"run calm.sim", 0, []string{"ok: calm, tier S1, seed 1", "replay: hawser sim run calm.sim --seed 1"}},
		{"run grim.sim --seed 7", 1,
			[]string{"BROKEN I12: grim, tier S1, seed 7", "replay: hawser sim run grim.sim --seed 7"}},
		{
			"run grim.sim --seed 7 --seeds 3",
			1,
			[]string{
				"seed 9: I12 broken at 1m0s",
				"hawser sim run grim.sim --seed 9",
				"BROKEN: grim, tier S1, 3 seeds, 3 broke an invariant",
			},
		},
		{"run stuck.sim", 2, []string{"no room for two"}},
		{"run dear.sim", 3, []string{"recovered >= 2"}},
		{"run calm.sim dear.sim grim.sim", 1, []string{"ok: calm", "BUDGET MISSED: dear", "BROKEN: grim"}},
		{"run fickle.sim", 4, []string{"is not reproducible"}},
		{"run calm.sim --tier S3", 2, []string{"tier S3 is not supported"}},
		{"run calm.sim --tier S9", 2, []string{`invalid tier "S9"`}},
		{"run clam.sim", 2, []string{"clam.sim is neither a file"}},
		{"run calm.sim -o htlm", 2, []string{`did you mean "html"?`}},
		{"run calm.sim -o html", 0, []string{"<html"}},
		{"run calm.sim --seeds 2 --trace t", 2, []string{"require a single scenario and a single seed"}},
		{
			"soak . --seeds 40",
			1,
			[]string{
				"NOT REPEATABLE: fickle",
				"VOID: stuck, tier S1, 40 seeds",
				"BUDGET MISSED: dear, tier S1, 40 seeds",
				"ok: calm",
			},
		},
		{"soak .", 2, []string{"either --seeds or --for is required"}},
		{"soak . --for 1ns", 2, []string{"VOID: calm, tier S1, 0 seeds"}},
		{"shrink calm.sim", 1, []string{"nothing to shrink"}},
	} {
		t.Run(test.words, func(t *testing.T) {
			got := sims(t, files, strings.Fields(test.words)...)
			for _, want := range test.want {
				if !strings.Contains(got.Stdout+got.Stderr, want) {
					t.Errorf("printed no %q", want)
				}
			}
			if got.Code != test.code || t.Failed() {
				t.Errorf("exit %d, want %d:\n%s%s", got.Code, test.code, got.Stdout, got.Stderr)
			}
		})
	}
}
