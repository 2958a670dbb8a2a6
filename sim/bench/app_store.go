package bench

import (
	"context"

	"golang.org/x/sync/errgroup"

	appv1 "hawser/proto/app/v1"
)

const (
	storingBatches = 16 // the number of requests in progress
	// maxRecentStored is the number of publications that the steady traffic also stores within a few minutes. The
	// IDs of a larger history would take memory that a slowly grown history does not need.
	maxRecentStored = 50_000
)

// store gives each personal channel the history of --stored. The ledger does not know these publications,
// because a client's first subscription starts after them.
func (a *appRun) store(ctx context.Context, _ *Run) (err error) {
	traffic, err := newScaleTraffic(a.plan)
	if err != nil {
		return err
	}
	defer traffic.close()
	group, storing := errgroup.WithContext(ctx)
	group.SetLimit(storingBatches)
	data, total := randomJSON(a.options.payload), a.options.stored*a.plan.Clients
	for first := 0; first < total && storing.Err() == nil; first += apiBatch {
		var batch []*appv1.PublishRequest
		for i := first; i < min(first+apiBatch, total); i++ {
			channel := a.plan.personalChannel(i % a.plan.Clients)
			batch = append(batch, &appv1.PublishRequest{Tenant: scaleTenant, Channel: channel, Data: data})
		}
		group.Go(func() error { return traffic.storeAll(storing, batch) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	wait := calmTime
	if total > maxRecentStored {
		wait += coolingTime + a.idLifetime
		a.addNote("with this much --stored history, the memory per connection can be too low or negative, " +
			"because the servers are still releasing the memory that they needed to store it; compare memory_megabytes")
	}
	if err := pause(ctx, wait); err != nil {
		return err
	}
	a.empty, err = a.readUsage(ctx)
	return err
}
