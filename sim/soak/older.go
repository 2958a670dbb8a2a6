package soak

import (
	"context"
	"fmt"
	"strings"

	"hawser/sim/testbed/ledger"
)

// catchUpMetric exists in every release whose nodes fetch the messages that they have missed.
const catchUpMetric = "hawser_fabric_live_fetched_total"

// detectRelease sets r.lacksCatchUp, because Config.Program may be the binary of an older release.
func (r *run) detectRelease(ctx context.Context) error {
	return retry(ctx, func() error {
		metrics, err := r.regions[0].Nodes()[0].Metrics(ctx)
		if err != nil {
			return fmt.Errorf("read the metrics of the first node: %w", err)
		}
		if _, hasCatchUp := metrics[catchUpMetric]; !hasCatchUp {
			r.lacksCatchUp = true
			r.progress("lost direct messages are excused, because the nodes run a release before 0.5.0")
		}
		return nil
	})
}

// exceptOlderRelease allows nodes before 0.5.0 to lose direct messages in every step but an upgrade, because their
// P15 does not cover these messages. With later nodes, direct messages have only the exceptions of publications.
func (r *run) exceptOlderRelease(s Step) (end func()) {
	return r.ledger.Except(ledger.Exception{
		Loss: func(_ ledger.Client, f *ledger.Feed, _ string) bool {
			return r.lacksCatchUp && s.Action != Upgrade && strings.HasSuffix(f.Name, directChannel)
		},
		Lead: cutOffLead,
	})
}
