package testbed

import (
	"fmt"
	"slices"

	"hawser/cluster/admin/api"
)

// Fault describes what the first finding of "hawser doctor" must name.
type Fault struct {
	Nodes   []string // the failed nodes, or both ends of a link
	Runbook string   // the section of the finding; if it is empty, any section is accepted
}

// Check returns an error unless the first finding names the faulty nodes, and no finding names another node
// as having failed.
func (f Fault) Check(findings []api.Finding) error {
	var named []string
	for _, found := range findings {
		named = append(named, found.Nodes()...)
	}
	slices.Sort(named)
	isFirst := false
	if len(findings) > 0 {
		namesNodes := len(findings[0].Nodes()) > 0 || len(f.Nodes) == 0
		matchesRunbook := f.Runbook == "" || f.Runbook == findings[0].Runbook
		isFirst = namesNodes && matchesRunbook
	}
	if !isFirst || !slices.Equal(slices.Compact(named), slices.Sorted(slices.Values(f.Nodes))) {
		return fmt.Errorf("got the findings %+v, want the first to describe %+v and none to blame another node",
			findings, f)
	}
	return nil
}
