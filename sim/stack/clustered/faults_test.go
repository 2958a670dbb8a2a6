//go:build slow

package clustered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
)

// justBefore is how long before a fault a confirmed publication may still be in transit.
const justBefore = 100 * time.Millisecond

// perform carries out one step. A fault has ended when it returns.
func (r *run) perform(ctx context.Context, s step) error {
	if s.action == changeCore {
		return eventually(ctx, func(ctx context.Context) error {
			_, err := r.admin(r.nodes...).SetCore(ctx, api.Core{Size: coreSize, Preferred: nodeIDs(s.cores)})
			return err
		})
	}
	if s.action == blackout {
		return r.performBlackout(ctx, s)
	}
	r.exceptCoreFailure(s)
	end, err := r.inject(s)
	if err != nil {
		return err
	}
	finishDiagnosis := r.diagnose(ctx, s)
	ticks.Sleep(ctx, s.length)
	finishDiagnosis()
	if s.length >= longFault {
		err = errors.Join(r.checkDuringFault(ctx, s), r.checkSettingsChange(ctx, s))
	}
	r.log.Info("the fault ends")
	return errors.Join(err, end())
}

// checkSettingsChange checks that all nodes validate new settings, even if the request is sent to an end of
// a broken link.
func (r *run) checkSettingsChange(ctx context.Context, s step) error {
	if s.action != cutLink {
		return nil
	}
	admin := r.admin(r.nodes[s.node])
	document, err := admin.ExportSettings(ctx, api.ExportSettings{Secrets: true})
	if err != nil {
		return err
	}
	outcome, err := admin.ChangeSettings(ctx, api.ChangeSettings{Text: document.Text}, adminclient.DryRun())
	if err == nil && len(outcome.Nodes) < len(r.nodes) {
		return fmt.Errorf("only %v have validated the settings", outcome.Nodes)
	}
	return err
}

// inject starts a fault, and returns the function that ends it.
func (r *run) inject(s step) (end func() error, err error) {
	m := r.nodes[s.node]
	switch s.action {
	case powerOff:
		return r.cutPower(s)
	case crash:
		m.process.Store(nil)
		return func() error { return r.start(m) }, m.Crash(false, "")
	case freeze:
		m.frozen.Store(true)
		return func() error {
			m.frozen.Store(false)
			return m.Resume()
		}, m.Pause()
	case cutLink:
		return r.cut(m, r.nodes[s.other]), nil
	}
	return r.cut(m, r.others(m)...), nil
}

func (r *run) others(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(r.nodes), func(other *member) bool { return other == m })
}

// cut blocks the traffic between one node and some others until the returned function is called.
func (r *run) cut(m *member, others ...*member) (mend func() error) {
	change := func(apply func(from, to string)) {
		for _, other := range others {
			apply(m.id, other.id)
			apply(other.id, m.id)
		}
	}
	change(r.net.Cut)
	return func() error {
		change(r.net.Join)
		return nil
	}
}

// exceptCoreFailure applies the only exception to P15 that these faults can cause. Pusher and Centrifugo clients are
// not notified of "publications that another core node accepted just before it crashed, or in the three seconds
// after it was cut off from all other nodes".
func (r *run) exceptCoreFailure(s step) {
	const afterCut = 3 * time.Second
	if !s.isCore(s.node) || s.action == cutLink {
		return
	}
	end := r.ledger.Except(ledger.Exception{Loss: s.lossThroughCore(), Lead: justBefore})
	if s.action == isolate {
		time.AfterFunc(min(s.length, afterCut), end)
	} else {
		end()
	}
}

// lossThroughCore selects the publications that the step's core node may have accepted, for the clients whose protocol
// has no notice. The node is unknown for a backend on a non-core node, which may use any core node.
func (s step) lossThroughCore() func(ledger.Client, *ledger.Feed, string) bool {
	return func(c ledger.Client, _ *ledger.Feed, node string) bool {
		mayUseCore := node == nodeID(s.node) || node == ""
		return !c.Warned && mayUseCore
	}
}
