package checkup

import (
	"slices"
	"testing"

	"hawser/cluster/admin/api"
)

func TestCausesPrecedeEffects(t *testing.T) {
	want := []api.Finding{{Where: "n3", Runbook: "disk-full"}, {Where: "n2", Runbook: "a-node-was-evicted"},
		{Where: "cluster", Runbook: "a-node-has-stopped"}, {Where: "n1", Runbook: "a-future-section"},
		{Where: "cluster", Runbook: "lost-quorum"}, {Where: "n4", Runbook: "nats-loss"}, {Where: "cluster", Runbook: "nats-loss"},
		{Where: "n1", Runbook: "a-node-is-not-ready"}, {Where: "cluster", Runbook: "low-failure-tolerance"}, {Where: "n1", Runbook: "api-calls-fail"}}
	got := slices.Clone(want)
	slices.Reverse(got)
	if Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
