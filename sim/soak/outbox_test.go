package soak

import (
	"testing"

	"hawser/cluster/admin/api"
)

func TestAllowsOutboxWarning(t *testing.T) {
	const warning = "the outbox may have run rows twice (213 since the node started)"
	for _, c := range []struct {
		step    Step
		finding string
		want    bool
	}{
		{Step{Action: Crash, During: AddState}, warning, true},
		{Step{Action: Crash, During: AddState}, "the outbox lags by 1m0s", false},
		{Step{Action: Crash}, warning, false},
		{Step{Action: AddState}, warning, false},
	} {
		cfg := Config{Combination: &Combination{Features: []Feature{Outbox}, Steps: []Step{c.step}}}
		if got := cfg.allowsOutboxWarning(api.Finding{What: c.finding}); got != c.want {
			t.Errorf("%q after %v: got %v, want %v", c.finding, c.step, got, c.want)
		}
	}
}
