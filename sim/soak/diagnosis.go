package soak

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

// unrelatedFindings lists the runbook sections whose findings a run causes without any fault. It keeps sending invalid
// credentials and dropping clients, registers a tenant in only one region, and the machine's disk may be low on space.
var unrelatedFindings = []string{
	"clients-are-turned-away", "api-calls-fail", "clients-are-lost", checkup.TenantsRunbook, "disk-full",
}

func faultOf(runbook string, nodes ...*testbed.Node) testbed.Fault {
	f := testbed.Fault{Runbook: runbook}
	for _, n := range nodes {
		f.Nodes = append(f.Nodes, n.ID)
	}
	return f
}

// diagnosed runs during, and meanwhile checks that "hawser doctor" names the fault. It returns when both are done.
func (r *run) diagnosed(ctx context.Context, fault testbed.Fault, during func() error) error {
	nodes := r.regions[0].Nodes()
	i := slices.IndexFunc(nodes, func(n *testbed.Node) bool {
		return fault.Runbook != "" || !slices.Contains(fault.Nodes, n.ID)
	})
	if i < 0 || r.config.Combination == nil {
		return during() // no node is left to ask, or the run only measures
	}
	var checking sync.WaitGroup
	defer checking.Wait()
	checking.Go(func() { r.requireFindings(ctx, nodes[i], fault.Check) })
	return during()
}

// requireNoFinding checks that "hawser doctor" has no finding after a step.
func (r *run) requireNoFinding(ctx context.Context) {
	r.requireFindings(ctx, r.regions[0].Nodes()[0], func(all []api.Finding) error {
		if len(all) > 0 {
			return fmt.Errorf("the diagnosis still has findings: %+v", all)
		}
		return nil
	})
}

func (r *run) requireFindings(ctx context.Context, observer *testbed.Node, check func([]api.Finding) error) {
	r.require(ctx, ledger.Diagnosis, func() error {
		report, err := testbed.Admin(observer).Checkup(ctx)
		if err != nil {
			return err
		}
		return check(slices.DeleteFunc(report.Findings, func(f api.Finding) bool {
			// The second anchor is that of 0.7.0, which --bin can select.
			lacksTolerance := f.Runbook == "low-failure-tolerance" || f.Runbook == "what-survives"
			hasOneServer := lacksTolerance && r.config.has(ExternalNATS)
			isUnrelated := hasOneServer || slices.Contains(unrelatedFindings, f.Runbook)
			isExpected := isUnrelated || r.config.allowsOutboxWarning(f)
			return f.Cause == nil && isExpected
		}))
	})
}
