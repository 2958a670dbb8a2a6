package directory

import (
	"context"
	"errors"
	"slices"
	"time"

	"hawser/cluster/nodecall"
	"hawser/edge/sessions/access"
	"hawser/proto/support/backoff"
)

// fetchBackoff spaces the attempts to fetch the access lists after an absence.
var fetchBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: 2 * time.Second}

// absenceLoop fetches the access lists whenever deliveries and commands wait for them, until ctx is done.
func (dr *Directory) absenceLoop(ctx context.Context) {
	dr.absence.Enable()
	defer dr.deps.System.ReleaseCommands()
	defer dr.absence.Disable()
	for failures := 0; ; {
		var retry <-chan time.Time
		switch round, isPending := dr.absence.Pending(); {
		case !isPending:
			failures = 0
		case dr.fetchMissed(ctx):
			dr.absence.Finish(round)
			dr.deps.System.ReleaseCommands()
		default:
			retry = time.After(fetchBackoff.Delay(failures))
			failures++
		}
		select {
		case <-ctx.Done():
			return
		case <-dr.absence.Due():
			failures = 0
		case <-retry:
		}
	}
}

// fetchMissed reports whether it has applied all removals that the reachable nodes know of. One node is enough
// if it is current. Otherwise, that node may have been absent together with this one.
func (dr *Directory) fetchMissed(ctx context.Context) bool {
	var failed []string
	fetched := 0
	for _, node := range dr.absence.Heard() {
		if dr.deps.Member.View().Node(node) == nil || !dr.absence.Hears(node) {
			continue
		}
		isCurrent, err := dr.access.Fetch(ctx, dr.registry, node)
		if err == nil {
			fetched++
		} else if !errors.Is(err, nodecall.ErrNotServed) { // which means that the node is starting or has stopped
			failed = append(failed, node)
		}
		if isCurrent || fetched == access.MaxSyncAttempts {
			return true
		}
	}
	return !slices.ContainsFunc(failed, dr.absence.Hears)
}

// isCurrent implements access.Deps.IsCurrent.
func (dr *Directory) isCurrent() bool { return dr.hasSynced.Load() && dr.absence.IsCurrent() }
