//go:build slow

package clustered

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/admin/checkup"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
)

const (
	// diagnosisDelay is how long after a fault "hawser doctor" is run. Nodes repeat their probes no sooner.
	diagnosisDelay = time.Second
	// stallDiagnosisDelay replaces it for a stalled disk, which a node must first tell from a slow one.
	stallDiagnosisDelay = 6 * time.Second
	// diagnosedFault is the length from which a fault lasts until it has been diagnosed. A shorter one may end first.
	diagnosedFault = 8 * time.Second
	// diagnosisTimeout is in virtual time.
	diagnosisTimeout = 15 * time.Second
)

// diagnose asks one node for a diagnosis of the step's fault, once. The fault must not end before the
// returned function has returned.
func (r *run) diagnose(ctx context.Context, s step) (finish func()) {
	if s.action == slowLinks { // only a slow core node has a finding, and not at once
		return func() {}
	}
	fault, observers := testbed.Fault{Nodes: []string{nodeID(s.node)}}, r.others(r.nodes[s.node])
	if s.action == cutLink {
		fault = testbed.Fault{Nodes: nodeIDs([]int{s.node, s.other}), Runbook: checkup.NodeLinkRunbook}
		observers = r.nodes
	}
	delay := diagnosisDelay
	if s.action == stallDisk {
		fault.Runbook, delay = checkup.BrokenDiskRunbook, stallDiagnosisDelay
	}
	observer := observers[int(s.delay.Milliseconds())%len(observers)]
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	done, began := make(chan struct{}), time.Now()
	go func() {
		defer close(done)
		ticks.Sleep(ctx, delay)
		report, err := r.admin(observer).Checkup(ctx)
		if err != nil && ctx.Err() == context.Canceled {
			return
		}
		if err == nil {
			err = fault.Check(report.Findings)
		}
		if err != nil {
			r.ledger.Report(ledger.Diagnosis, "%s: %v", observer.id, err)
			return
		}
		fmt.Printf("%s has diagnosed the fault after %v, with %d findings\n",
			observer.id, time.Since(began).Round(100*time.Millisecond), len(report.Findings))
	}()
	return func() {
		if s.length >= diagnosedFault {
			<-done
		}
		cancel()
		<-done
	}
}

// checkNoFinding returns an error if "hawser doctor" would report a problem.
func (c *cluster) checkNoFinding(ctx context.Context) error {
	report, err := c.admin(c.nodes...).Checkup(ctx)
	if err == nil && !report.OK {
		return fmt.Errorf("the diagnosis still has findings: %+v", report.Findings)
	}
	return err
}
