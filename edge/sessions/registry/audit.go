package registry

import (
	"context"
	"fmt"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
)

// Audit implements admin.Sessions.
func (r *Registry) Audit(ctx context.Context) (*api.Audit, error) {
	j := r.Journal()
	if j == nil {
		return nil, errNoJournal
	}
	accounts, err := j.Audit(ctx)
	if err != nil {
		return nil, journalError(err)
	}
	return auditOf(accounts, r.View()), nil
}

// auditOf adds accounts up. The ring says which of their nodes live.
func auditOf(accounts []*journal.Account, view *ring.View) *api.Audit {
	a := &api.Audit{Causes: map[string]uint64{}, Accounts: []api.Account{}}
	for _, one := range accounts {
		_, lost := membership.IsLost(view.Node(one.Node), one.Incarnation)
		row := api.Account{Node: one.Node, Incarnation: one.Incarnation, State: one.State, Alive: !lost, Opened: one.Opened, Closed: one.Closed,
			Open: one.Open(), Forgotten: one.Forgotten, Causes: one.Causes, First: one.First.UTC(), Last: one.Last.UTC(), Trimmed: one.Trimmed, Faults: one.Faults}
		a.Accounts = append(a.Accounts, row)
		a.Opened, a.Closed, a.Open, a.Forgotten = a.Opened+row.Opened, a.Closed+row.Closed, a.Open+row.Open, a.Forgotten+row.Forgotten
		for name, n := range row.Causes {
			a.Causes[name] += n
		}
		a.Problems = append(a.Problems, problems(row)...)
	}
	a.Exact = len(a.Problems) == 0
	return a
}

// problems returns why an account is not exact.
func problems(a api.Account) (all []string) {
	name := fmt.Sprintf("%s/%d", a.Node, a.Incarnation)
	for _, fault := range a.Faults {
		all = append(all, name+": "+fault)
	}
	if !a.Alive && a.State != "sealed" {
		all = append(all, fmt.Sprintf("%s is lost, and its %s not closed yet: the node that leads does it within seconds", name, plural(int(a.Open), "connection")))
	}
	if a.Alive && a.State != "open" {
		all = append(all, fmt.Sprintf("%s lives, but its account is %s: it begins another one", name, a.State))
	}
	if a.Forgotten > 0 {
		all = append(all, fmt.Sprintf("%s: %s were older than the journal when their node was lost: raise journal.age or journal.bytes", name, plural(int(a.Forgotten), "connection")))
	}
	return all
}
