package operate

import (
	"strings"
	"testing"

	"hawser/cluster/admin/api"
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
