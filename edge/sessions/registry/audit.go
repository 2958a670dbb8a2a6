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

// auditOf adds up the connection counts that the journal has recorded for each node. It
// uses the placement ring to determine which nodes are alive.
func auditOf(accounts []*journal.SegmentReport, view *ring.View) *api.Audit {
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
		a.Problems = append(a.Problems, listAccountProblems(row)...)
	}
	a.Exact = len(a.Problems) == 0
	return a
}

// listAccountProblems lists the reasons why the journal's connection counts for one run of
// a node may be inexact.
func listAccountProblems(a api.Account) (all []string) {
	name := fmt.Sprintf("%s/%d", a.Node, a.Incarnation)
	for _, fault := range a.Faults {
		all = append(all, name+": "+fault)
	}
	if !a.Alive && a.State != "sealed" {
		all = append(all, fmt.Sprintf("%s has failed, but the journal still lists %s as open; the leader will record the loss within a few seconds", name, formatCount(int(a.Open), "connection")))
	}
	if a.Alive && a.State != "open" {
		all = append(all, fmt.Sprintf("%s is running, but its segment of the session journal is marked as %s; the node will start a new segment", name, a.State))
	}
	if a.Forgotten > 0 {
		all = append(all, fmt.Sprintf("%s: the journal had already discarded the records of %s when the node failed; increase journal.age or journal.bytes", name, formatCount(int(a.Forgotten), "connection")))
	}
	return all
}
