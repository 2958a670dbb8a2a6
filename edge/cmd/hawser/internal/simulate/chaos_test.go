package simulate

import (
	"context"
	"os"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/sim"
	"hawser/sim/chaos"
	"hawser/sim/event"
	"hawser/sim/report"
	"hawser/sim/runner"
	"hawser/sim/scenario"
)

// toyChaos is the toy tier with the addresses of a cluster.
func toyChaos(p chaos.Programs) runner.Runner {
	return func(ctx context.Context, s *scenario.Scenario, seed uint64, cfg config.Config, log *event.Log) error {
		p.Announce(sim.Access{Key: "the-key"})
		return playToy(ctx, s, seed, cfg, log)
	}
}

// TestSimChaosPrintsAccess verifies that the addresses come first, and never mix with a JSON report.
func TestSimChaosPrintsAccess(t *testing.T) {
	sims(t, map[string]string{"calm.sim": calm}, "ls")
	text := simsOf(engine{chaos: toyChaos}, "chaos", "calm.sim")
	first, rest, _ := strings.Cut(text.Stdout, "\n")
	if !strings.Contains(first, `"key":"the-key"`) || !strings.HasPrefix(rest, "ok: calm") {
		t.Errorf("want the addresses and then the report:\n%s%s", text.Stdout, text.Stderr)
	}
	data := simsOf(engine{chaos: toyChaos}, "chaos", "calm.sim", "-o", "json")
	if _, err := report.ReadJSON(strings.NewReader(data.Stdout)); err != nil || data.Stderr != first+"\n" {
		t.Errorf("got %v, want only the report on standard output:\n%s%s", err, data.Stdout, data.Stderr)
	}
}

// TestSimUsersConfiguration runs the commands with the files that users have.
func TestSimUsersConfiguration(t *testing.T) {
	fromInit, err := os.ReadFile("../../../../node/setup/hawser.yml")
	if err != nil {
		t.Fatal(err)
	}
	sims(t, map[string]string{
		"calm.sim": calm + "clients 2 history\n",
		"idle.sim": "scenario idle\nclients 2 history\nat 1s drop-clients all\n",
		"init.yml": string(fromInit), // without the secrets that it refers to
		"shown.yml": "auth:\n  hmac_secret: redacted:5f0c1e9a77b2\n" +
			"hooks:\n  url: redacted:0c1e9a77b25f\n  connect: true\n",
		"closed.yml":   `channels: [{pattern: ">", subscribe: refuse, class: history}]`,
		"external.yml": `nats: {url: "nats://nats.invalid:4222"}`,
		"invalid.yml":  "edge: {ping_interval: 1s}",
	}, "ls")
	for _, test := range []struct {
		words string
		code  int
		want  string
	}{
		{"chaos calm.sim --config init.yml", 0, "cluster: 3 core nodes with embedded NATS\n"},
		{"chaos calm.sim --config shown.yml", 0, "replaced: hooks.url, hooks.connect, with the defaults\n"},
		{"chaos calm.sim --config closed.yml", 2, "no channel rule lets a client subscribe"},
		{"chaos calm.sim --config invalid.yml", 2, "edge.pong_timeout 10s: must be less than"},
		{"run calm.sim --config init.yml", 2, "embedded NATS servers of your core nodes; tier S3 can"},
		{"run calm.sim --config external.yml", 0, "replaced: your NATS cluster, with one server\n"},
		{"run calm.sim", 0, "replaced: your configuration, with the defaults"},
		{"run idle.sim --config init.yml --seeds 2", 0, "\n  longest outage: none\n  cluster: 3 nodes and 1 external"},
	} {
		e := engine{chaos: toyChaos, tiers: map[scenario.Tier]runner.Runner{scenario.S1: playToy}}
		got := simsOf(e, strings.Fields(test.words)...)
		if got.Code != test.code || !strings.Contains(got.Stdout+got.Stderr, test.want) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s%s", test.words, got.Code, test.code, test.want,
				got.Stdout, got.Stderr)
		}
	}
}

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
			got := simsOf(engine{chaos: toyChaos}, append([]string{"chaos"}, strings.Fields(test.words)...)...)
			if got.Code != test.code || !strings.Contains(got.Stdout+got.Stderr, test.want) {
				t.Errorf("exit %d, want %d and %q:\n%s%s", got.Code, test.code, test.want, got.Stdout, got.Stderr)
			}
		})
	}
}
