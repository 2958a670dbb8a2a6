package registry

import (
	"context"
	"errors"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
)

// refreshTimeout is how long a request waits for the journal's newest records.
const refreshTimeout = time.Second

var errStillReading = errors.New("this node is still reading the session journal")

func refreshBriefly(ctx context.Context, t *journal.Tally) error {
	ctx, cancel := context.WithTimeoutCause(ctx, refreshTimeout, errStillReading)
	defer cancel()
	return t.Refresh(ctx)
}

// Disconnects implements admin.Sessions.
func (r *Registry) Disconnects(ctx context.Context) (*api.Disconnects, error) {
	j := r.Journal()
	if j == nil {
		return nil, errNoJournal
	}
	return disconnectsOf(j.Tally(), refreshBriefly(ctx, j.Tally())), nil
}

// disconnectsOf returns the figures of a tally whose last refresh ended with the given error.
func disconnectsOf(t *journal.Tally, refreshErr error) *api.Disconnects {
	now := time.Now()
	d := &api.Disconnects{Hour: periodOf(t.Figures(now, time.Hour)), Day: periodOf(t.Figures(now, journal.TallyPeriod))}
	if refreshErr != nil {
		d.Incomplete = refreshErr.Error()
	}
	return d
}

func periodOf(f journal.Figures) api.DisconnectPeriod {
	p := api.DisconnectPeriod{
		Since: f.Since.UTC(), RatePercent: 100 * f.Rate, Count: f.Disconnects, Causes: map[string]int{},
		MeanConnections: f.MeanConnections, Reconnects: f.Reconnects,
		ReconnectP50MS: float64(f.ReconnectP50.Milliseconds()), ReconnectP99MS: float64(f.ReconnectP99.Milliseconds()),
	}
	for code, n := range f.Causes {
		p.Causes[code.String()] = n
	}
	return p
}
