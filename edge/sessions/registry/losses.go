package registry

import (
	"context"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/journal/losses"
)

// Losses implements admin.Sessions.
func (r *Registry) Losses(ctx context.Context, since time.Duration) (*api.Losses, error) {
	j := r.Journal()
	if j == nil {
		return nil, errNoJournal
	}
	from := time.Now().Add(-since)
	lost, total, replaced, err := readLosses(ctx, j, from, since)
	if err != nil {
		return nil, journalError(err)
	}
	a := &api.Losses{Since: from.UTC(), Lost: total, Compared: min(len(lost), losses.MaxLosses), Groups: []api.LossGroup{}, Replaced: replaced}
	a.Disconnects = disconnectsOf(j.Tally(), refreshBriefly(ctx, j.Tally()))
	for _, g := range losses.Groups(lost) {
		row := api.LossGroup{Text: g.String(), Count: g.Count, Cause: g.Code.String(), EndedBy: g.End.String(), Protocol: g.Protocol, Nodes: g.Nodes, First: g.From.UTC(), Last: g.To.UTC()}
		if g.Network.IsValid() {
			row.Network = g.Network.String()
		}
		a.Groups = append(a.Groups, row)
	}
	return a, nil
}

// readLosses scans the journal only if the period is too long for the running totals.
func readLosses(
	ctx context.Context, j *journal.Journal, from time.Time, period time.Duration,
) (lost []losses.Loss, total int, replaced map[string]int, err error) {
	if period > journal.TallyPeriod {
		return j.LossesAndReplaced(ctx, journal.At(from))
	}
	if err := j.Tally().Refresh(ctx); err != nil {
		return nil, 0, nil, api.Errorf(api.ReasonUnavailable, "cannot read the session journal: %v", err)
	}
	lost, total, replaced = j.Tally().Losses(from)
	return lost, total, replaced, nil
}
