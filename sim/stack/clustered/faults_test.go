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
	"hawser/sim/stack/machine"
	"hawser/sim/stack/network"
)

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
	began := time.Now()
	end, err := r.inject(s)
	if err != nil {
		return err
	}
	finishDiagnosis := r.diagnose(ctx, s)
	if s.length > noticeWithin {
		ticks.Sleep(ctx, noticeWithin)
		r.checkRelease(s)
	}
	ticks.Sleep(ctx, s.length-time.Since(began))
	finishDiagnosis()
	if s.length >= longFault {
		err = errors.Join(r.checkLeaders(ctx, s), r.checkDuringFault(ctx, s), r.checkSettingsChange(ctx, s),
			r.checkEviction(ctx, s))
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

// checkEviction checks that the cluster treats a node whose disk has been stalled for long like one that has crashed.
func (r *run) checkEviction(ctx context.Context, s step) error {
	if s.action != stallDisk {
		return nil
	}
	m := r.nodes[s.node]
	n, err := r.admin(r.others(m)...).Node(ctx, m.id)
	if err == nil && n.State != "down" {
		return fmt.Errorf("%s is %s, although its disk has been stalled for %v", m.id, n.State, s.length)
	}
	return err
}

// inject starts a fault, and returns the function that ends it.
func (r *run) inject(s step) (end func() error, err error) {
	m := r.nodes[s.node]
	switch s.action {
	case powerOff:
		return r.cutPower(s)
	case cutLink:
		return r.cut(m, r.nodes[s.other]), nil
	case slowLinks:
		impaired := s.impairment.link
		impaired.Latency = max(impaired.Latency, r.schedule.latency)
		r.setLinks(m, impaired)
		return func() error {
			r.setLinks(m, r.schedule.link())
			return nil
		}, nil
	}
	return r.interrupt(m, s.action)
}

// interrupt crashes, freezes or isolates a node, or stalls its disk. It returns the function that ends the fault.
func (c *cluster) interrupt(m *member, a action) (end func() error, err error) {
	switch a {
	case crash:
		m.process.Store(nil)
		return func() error { return c.start(m) }, m.Crash(false, machine.Untouched)
	case stallDisk:
		m.disk.stall()
		return m.disk.mend, nil
	case freeze:
		m.frozen.Store(true)
		return func() error {
			m.frozen.Store(false)
			return m.Resume()
		}, m.Pause()
	}
	return c.cut(m, c.others(m)...), nil
}

func (c *cluster) others(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(other *member) bool { return other == m })
}

// setLinks sets the conditions between one node and all others.
func (r *run) setLinks(m *member, l network.Link) {
	for _, other := range r.others(m) {
		r.net.SetLink(m.id, other.id, l)
		r.net.SetLink(other.id, m.id, l)
	}
}

// cut blocks the traffic between one node and some others until the returned function is called.
func (c *cluster) cut(m *member, others ...*member) (mend func() error) {
	change := func(apply func(from, to string)) {
		for _, other := range others {
			apply(m.id, other.id)
			apply(other.id, m.id)
		}
	}
	change(c.net.Cut)
	return func() error {
		change(c.net.Join)
		return nil
	}
}
