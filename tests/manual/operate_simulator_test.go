//go:build slow

package manual

import (
	"os"
	"testing"
)

// TestOperateSimulator runs the simulator with fewer seeds, clients and minutes than the manual.
func TestOperateSimulator(t *testing.T) {
	t.Parallel()
	newOperatorSite(t, 1).follow(t, simulatorSteps)
}

var _ = accountSteps("TestOperateSimulator", simulatorSteps)

// runOnce runs an example without repeating failed commands.
const runOnce = `unset -f hawser; unset "${!HAWSER_@}"; . example`

// simulatorSteps uses tier S0, which is deterministic, and rolling-deploy with less traffic.
var simulatorSteps = []operatorStep{
	{run: `echo 'node: {drain_rate: 100}' | tee hawser.yml old.yml >new.yml
		hawser sim ls rolling-deploy | sed 's/^tier.*/tier S0/; s/^clients [0-9]*/clients 6/; s/^app rate=[0-9]*/app rate=1/; s/^length.*/length 2m/' >light.sim`},
	{
		page:   "../optional/simulator/README",
		marker: "sim ls",
		swap:   []string{"run rolling-deploy", "run light.sim", "--seeds 100", "--seeds 2"},
		run:    runOnce,
		want:   "scenario rolling-deploy.*ok: .*ok: .*2 seeds",
	},
	{
		page:   "../optional/simulator/README",
		marker: "sim diff",
		swap:   []string{"rolling-deploy", "light.sim", "--seeds 50", "--seeds 2"},
		run:    runOnce,
		want:   "2 runs before, 2 after",
	},
	{
		page:   "../optional/simulator/README",
		marker: "scenario leader-dies",
		run:    "cp example leader-dies.sim; echo tier S0 >>leader-dies.sim",
	},
	{
		page:   "../optional/simulator/README",
		marker: "run leader-dies",
		swap:   []string{"--seeds 20", "--seeds 1"},
		run:    runOnce,
		want:   "ok: leader-dies.*crash ×1",
	},
	// This scenario fails, because no client can respond to a ping in time.
	{
		run: `printf '%s\n' 'scenario my' 'tier S0' 'clients 2' 'set edge.pong_timeout 50ms' 'link client* latency=100ms' 'at 20s drain n1' 'length 90s' >my.sim`,
	},
	{
		page:   "../optional/simulator/README",
		marker: "shrink",
		swap:   []string{"sim shrink", "sim shrink --trials 3"},
		run:    "set +e; " + runOnce,
		check:  "test -s trace.txt -a -s fixed.sim; ! command hawser sim run small.sim --seed 7",
		want:   "(BROKEN I14.*){3}",
	},
	{
		page:   "../optional/simulator/README",
		marker: "fleet",
		swap:   []string{"--days 7", "--days 0.1 --seeds 2"},
		run:    runOnce,
		want:   "1,270,000 peak connections.*disconnect rate",
	},
	suiteServerStep("centrifuge-go.yml"),
	suiteServerStep("centrifuge-js.yml"),
}

// suiteServerStep starts the server for the test suite of a Centrifugo client. The example's second
// line does not run, because it needs a checkout of that client.
func suiteServerStep(file string) operatorStep {
	return operatorStep{
		page:   "../../../tests/README",
		marker: file,
		swap:   []string{"--config ", `--temporary --config "$REPOSITORY"/`},
		run: `unset "${!HAWSER_@}"; eval "exec $(head -n 1 example)" >addresses &
			await 'grep -q ws: addresses'; url=$(grep -oE 'ws://[0-9.:]+' addresses | head -n 1); rm addresses
			hawser pub demo test 1 --url $url; hawser sub demo test --history 1 --count 1 --url $url; kill $!; wait`,
		want: "\n1\n",
	}
}

// TestOperateSoak runs the simulations with real processes, whose results depend on an idle machine.
func TestOperateSoak(t *testing.T) {
	if os.Getenv("HAWSER_SCALE") == "" {
		t.Skip("needs an idle machine: set HAWSER_SCALE=1")
	}
	newOperatorSite(t, 6).follow(t, soakSteps)
}

var _ = accountSteps("TestOperateSoak", soakSteps)

var soakSteps = []operatorStep{
	{
		page:   "../optional/simulator/README",
		marker: "disconnects",
		swap:   []string{"30m", "5s --clients 80"},
		run:    runOnce,
		want:   "Disconnect rate: ",
	},
	// PostgreSQL may run as another user, who cannot enter the site's directory.
	{
		page:   "../optional/simulator/README",
		marker: "combinations",
		swap:   []string{"2h", "1s", "combinations", "combinations --steps 1"},
		run:    "unset TMPDIR; " + runOnce,
		want:   "seed 1 passed.*seed 7 passed",
	},
	{
		page:   "../optional/simulator/README",
		marker: "--bin-new",
		run:    "ln -s hawser-new hawser; ln -s hawser-new next; " + runOnce,
		want:   "ok: deploy-under-load",
	},
	{run: `echo 'node: {drain_rate: 100}' >hawser.yml
		printf '%s\n' 'scenario leader-dies' 'clients 6 history' 'app' \
			'at 2s crash leader for 2s' 'length 5s' 'settle 15s' >leader-dies.sim`},
	{
		page:   "../optional/simulator/README",
		marker: "chaos leader-dies",
		run:    runOnce,
		want:   `"key":.*ok: leader-dies.*3 core nodes`,
	},
}
