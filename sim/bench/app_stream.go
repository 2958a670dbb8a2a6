package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"hawser/sim/bench/bare"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// newBareStreamCommand returns the hidden command that runs one server of the bare stream.
func newBareStreamCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "bare-stream CONFIG",
		Short:  "Run a comparison server for \"bench app --saturate\"",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var cfg bare.StreamConfig
			if err := json.Unmarshal([]byte(args[0]), &cfg); err != nil {
				return fmt.Errorf("bench: bare-stream: %w", err)
			}
			ctx, stop := withInterrupt(cmd.Context())
			defer stop()
			return bare.ServeStream(ctx, cfg)
		},
	}
}

// listStreamPhases returns the phases of the bare stream, which has no clients.
func (a *appRun) listStreamPhases() []trialPhase {
	return []trialPhase{
		{"start", true, a.startStream},
		{"store", a.options.stored > 0, a.store},
		{"saturation", true, a.saturateStream},
	}
}

// startStream starts the three servers of the bare stream.
func (a *appRun) startStream(ctx context.Context, _ *Run) error {
	if err := a.createWithTLS(testbed.Config{}); err != nil {
		return err
	}
	at, err := freeAddresses(2 * clusterNodes)
	if err := errors.Join(err, writeSecrets(a.cluster.Dir, "")); err != nil {
		return err
	}
	a.plan.ConfigDir = a.cluster.Dir
	apis, routes := at[:clusterNodes], at[clusterNodes:]
	for i, api := range apis {
		id := "stream-" + strconv.Itoa(i+1)
		cfg, err := json.Marshal(bare.StreamConfig{
			API:      api,
			Routes:   routes,
			Index:    i,
			Dir:      filepath.Join(a.cluster.Dir, id),
			CertFile: a.certificate.CertFile,
			KeyFile:  a.certificate.KeyFile,
		})
		if err != nil {
			return err
		}
		a.cluster.Add(&testbed.Node{
			ID:     id,
			Launch: a.launch,
			Args:   []string{"bench", "bare-stream", string(cfg)},
			Admin:  api,
		})
		a.plan.APIs = append(a.plan.APIs, "http://"+api)
	}
	return a.startNodes(ctx)
}

// saturateStream sends the bare stream the requests that saturate a product.
func (a *appRun) saturateStream(ctx context.Context, r *Run) error {
	traffic, err := newScaleTraffic(a.plan)
	if err != nil {
		return err
	}
	defer traffic.close()
	var numbers ledger.Ledger
	for _, channel := range a.plan.historyChannels() {
		feed := numbers.AddFeed(ledger.Feed{Name: channel, Class: ledger.History})
		traffic.personal = append(traffic.personal, &scaleFeed{Feed: feed})
	}
	// A product has already served traffic by now, which has opened its connections and filled its caches.
	if _, err := a.measureThroughput(ctx, traffic, func() { traffic.startCallers(ctx) }); err != nil {
		return err
	}
	if err := a.measureSaturation(ctx, r, traffic); err != nil {
		return err
	}
	r.add("failed_calls_count", float64(traffic.failed.Load()))
	return nil
}
