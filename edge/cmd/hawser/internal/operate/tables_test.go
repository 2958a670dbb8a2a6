package operate

import (
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/remote"
)

func TestWhyShowsReplacedConnections(t *testing.T) {
	var out strings.Builder
	lossTable(&out, &api.Losses{Replaced: map[string]int{"n2": 43, "n1": 1}})
	if got := out.String(); !strings.Contains(got, ": 1 on n1, 43 on n2\n") || strings.Contains(got, "no connections lost") {
		t.Errorf("got %q, want only the replaced connections of each node", got)
	}
}

func TestRebalanceShortfallIsNoSuccess(t *testing.T) {
	var out strings.Builder
	rebalanceTable(&out, &api.RebalanceStatus{Rebalance: &api.Rebalance{State: "done", Percent: 100, Shortfall: "n1: no progress"}})
	if got := out.String(); !strings.Contains(got, "done, but the target shares were not reached") || strings.Contains(got, "100 %") {
		t.Errorf("got %q, want the shortfall in the state and no percentage", got)
	}
}

func TestNodeReadinessAndHealth(t *testing.T) {
	for state, want := range map[string]string{"active": "yes, 100 %", "draining": "no, 100 %"} {
		n := api.Node{State: state, HealthPermille: 1000, Status: &api.NodeStatus{Ready: true}}
		if got := formatReadiness(n) + ", " + formatHealth(n); got != want {
			t.Errorf("%s: got %q, want %q", state, got, want)
		}
	}
	if got := formatHealth(api.Node{State: "down", HealthPermille: 1000}); got != "-" {
		t.Errorf("down: got health %q, want -", got)
	}
}

func TestLeaderEvent(t *testing.T) {
	for data, want := range map[string]string{`{"leader":"n1"}`: "n1 is the leader", `{"leader":""}`: "there is no leader", `{}`: "there is no leader"} {
		if got := describeEvent(api.Event{Kind: api.EventLeader, Data: []byte(data)}); got != want {
			t.Errorf("%s: got %q, want %q", data, got, want)
		}
	}
}

// TestResetEvent verifies that only a reset in the middle of the output warns about missed
// events.
func TestResetEvent(t *testing.T) {
	var out strings.Builder
	f := follower{remote: new(remote.Access), w: &out}
	for _, want := range []string{"start of the event stream", "may have been missed"} {
		out.Reset()
		if err := f.print(api.Event{Kind: api.EventReset, Data: []byte("{}")}); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %q, %v, want %q", out.String(), err, want)
		}
	}
}

func TestDrainProgressSeparatesRelayedConnections(t *testing.T) {
	got := progressLine(&api.DrainProgress{Node: "n1", State: "draining", Known: true, Done: 4, Pending: 1, Relayed: 1}, false)
	if want := "4 of 4 sessions moved, 1 connection still relayed"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
