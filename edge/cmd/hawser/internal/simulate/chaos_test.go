package simulate

import (
	"os"
	"strings"
	"testing"

	"hawser/sim"
	"hawser/sim/scenario"
)

func TestSimChaos(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("calm.sim", []byte(calm), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		words string
		code  int
		want  string // expected substring of the output
	}{
		{"calm.sim --for 60s --seed 3", 0, "replay: hawser sim chaos calm.sim --for 1m0s --seed 3"},
		{"calm.sim -o json", 0, `"tier": "S3"`},
		{"rolling-deploy --for 20s", 2, "too short"},
		{"rolling-deploy --bin ./hawser", 2, "--bin: "},
		{"rolling-deploy -o jsno", 2, `did you mean "json"?`},
		{"rollin-deploy", 2, `did you mean "rolling-deploy"?`},
	} {
		t.Run(test.words, func(t *testing.T) {
			got := simsOf(engine{tiers: map[scenario.Tier]sim.Runner{scenario.S3: playToy}}, append([]string{"chaos"}, strings.Fields(test.words)...)...)
			if got.Code != test.code || !strings.Contains(got.Stdout+got.Stderr, test.want) {
				t.Errorf("exit %d, want %d and %q:\n%s%s", got.Code, test.code, test.want, got.Stdout, got.Stderr)
			}
		})
	}
}
