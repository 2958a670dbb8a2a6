package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/proxy"
	"hawser/sim/testbed/subscriber"
)

// cutOffLead is how long before its failure a node may have confirmed a publication that it has not passed on.
const cutOffLead = 3 * time.Second

// idlePause is the length of an upgrade's pause from which an idle SDK may give up its connection.
const idlePause = 4 * time.Second

// perform carries out one step and waits until the cluster is healthy again.
func (r *run) perform(ctx context.Context, s Step) error {
	var action func(context.Context, Step) error
	disruptive := true
	switch s.Action {
	case Upgrade: // every node replaces its binary in place
		action = r.upgradeAll
	case Restart: // every node drains and starts again
		action = r.restartAll
	case Join: // another node joins
		action = r.join
	case ChangeClass: // two channels exchange their classes, one node at a time unless the settings are stored
		action = r.changeClass
		if r.config.has(StoredSettings) {
			action, disruptive = r.exchangeClasses, false
		}
	case Pause: // one node is stopped with SIGSTOP
		action = r.pause
	case Crash: // one node is killed
		action = r.crash
	case LoseQuorum: // all nodes but one are killed
		action = r.loseQuorum
	case CrashNATS: // the external NATS server is killed
		action = r.crashNATS
	case CutLink, Isolate: // one node loses its link to one other node, or all its links
		action = r.cutLinks
	case CutRegion: // the regions cannot reach each other
		action = r.cutRegion
	case FullDisk: // the disk of one node is full
		action = r.fillDisk
	default:
		action, disruptive = r.operation(s.Action), false
	}
	if disruptive {
		defer r.ledger.Except(r.disruption(s))()
	}
	s, err := r.aimAtTarget(ctx, s)
	if err != nil {
		return err
	}
	if err := action(ctx, s); err != nil {
		return err
	}
	return r.awaitHealthy(ctx)
}

// awaitLinks waits until each node reaches all nodes of the other region. A partition lasts until then.
func (r *run) awaitLinks(ctx context.Context) error {
	return retry(ctx, func() error {
		for i, g := range r.regions {
			other := r.regions[1-i]
			reaches := func(x api.Region) bool {
				return x.Name == other.name && x.Link != nil && len(x.Link.Reachable) == len(other.Nodes())
			}
			for _, n := range g.Nodes() {
				all, err := testbed.Admin(n).Regions(ctx, adminclient.Consistency("stale"))
				if err != nil {
					return err
				}
				if !slices.ContainsFunc(all.Regions, reaches) {
					return fmt.Errorf("%s does not reach all nodes of %s", n.ID, other.name)
				}
			}
		}
		return nil
	})
}

// disruption returns the exceptions that apply whenever a node or a link is out of service.
func (r *run) disruption(s Step) ledger.Exception {
	return ledger.Exception{
		// Only hawser's own protocol has a notice for losses between regions.
		Loss: func(c ledger.Client, f *ledger.Feed, _ string) bool {
			return f.Shared && c.Region == "west" && !c.Warned
		},
		// A Pusher or raw client may reconnect to a node that a broken link has left behind.
		Rewind: s.Action == CutLink || s.Action == Isolate,
		// A stream may drop publications before a leader has indexed them.
		Gap:  func(*ledger.Feed) bool { return r.config.has(ShortRetention) },
		Lead: cutOffLead,
	}
}

// exceptFailure applies the exception for publications that the given nodes confirm just before they fail.
func (r *run) exceptFailure(nodes ...*testbed.Node) (end func()) {
	return r.ledger.Except(ledger.Exception{
		Loss: func(c ledger.Client, _ *ledger.Feed, node string) bool {
			if c.Warned {
				return false
			}
			return node == "" || slices.ContainsFunc(nodes, func(n *testbed.Node) bool { return n.ID == node })
		},
		Lead: cutOffLead,
	})
}

// nodesFrom returns the nodes of the first region, starting with the node that a step affects.
func (r *run) nodesFrom(s Step) []*testbed.Node {
	nodes := r.regions[0].Nodes()
	i := s.Node % len(nodes)
	return slices.Concat(nodes[i:], nodes[:i])
}

// hold lets a fault last for the length of its step, and meanwhile runs the step's operation.
func (r *run) hold(ctx context.Context, s Step) (err error) {
	end := time.Now().Add(s.Length)
	inner := Step{Action: s.During, Node: s.Node}
	if operation := r.operation(s.During); operation != nil {
		err = operation(ctx, inner)
	} else if s.During != "" {
		err = r.perform(ctx, inner)
	}
	ticks.Sleep(ctx, time.Until(end))
	return errors.Join(err, ctx.Err())
}

// roll applies a change to one node after another.
func (r *run) roll(ctx context.Context, change func(context.Context, *testbed.Node) error) error {
	for _, n := range r.regions[0].Nodes() {
		if err := change(ctx, n); err != nil {
			return err
		}
		if err := r.awaitHealthy(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) upgradeAll(ctx context.Context, _ Step) error { return r.roll(ctx, r.upgradeAndWatch) }

// upgradeAndWatch checks that an upgrade closes only the connections that the node cannot carry (P4).
func (r *run) upgradeAndWatch(ctx context.Context, n *testbed.Node) error {
	disconnected := r.watchConnections(func(m *member) bool { return !r.mayCloseForGap(m) })
	u, err := r.upgrade(ctx, n)
	if all := disconnected(); err == nil && len(all) > u.Closed && u.PauseMs < idlePause.Milliseconds() {
		r.ledger.Report("P4", "the upgrade of %s reports %d closed connections, but has disconnected %q",
			n.ID, u.Closed, all)
	}
	return err
}

// mayCloseForGap reports whether a surge can outrun the history of a client during a pause, although the client's
// protocol has no message for a gap. The node then closes the connection, and the ledger checks the gap.
func (r *run) mayCloseForGap(m *member) bool {
	isOutrun := r.config.has(ShortRetention) && m.feed.Class == ledger.History && m.feed.aim != steady
	lacksGapMessage := m.Kind == subscriber.Pusher || m.Kind == subscriber.Raw
	return isOutrun && lacksGapMessage
}

func (r *run) upgrade(ctx context.Context, n *testbed.Node) (*api.Upgrade, error) {
	metrics, _ := n.Metrics(ctx) // the upgrade reports a node that is down
	r.relayed += int(metrics[`hawser_edge_carriable_connections{kind="relayed"}`])
	var u *api.Upgrade
	err := r.underSurge(ctx, n, func() (err error) {
		u, err = n.Upgrade(ctx)
		return err
	})
	if err == nil {
		r.longestPause = max(r.longestPause, time.Duration(u.PauseMs)*time.Millisecond)
	}
	return u, err
}

func (r *run) restartAll(ctx context.Context, _ Step) error {
	return r.keepSDKs(Restart, func() error { return r.roll(ctx, r.restart) })
}

func (r *run) restart(ctx context.Context, n *testbed.Node) error {
	if err := r.underSurge(ctx, n, func() error { return n.Drain(ctx) }); err != nil {
		return err
	}
	return n.Start()
}

func (r *run) join(ctx context.Context, _ Step) error {
	g := r.regions[0]
	n, err := g.Join(ctx)
	if err != nil {
		return err
	}
	n.Settings["channels"] = r.rules()
	if r.config.has(StoredSettings) {
		omitStoredKeys(n)
	}
	defer r.addResidents(n)
	defer r.balance(g, n)
	return r.keepSDKs(Join, func() error {
		if err := r.startNode(ctx, g, n); err != nil {
			return err
		}
		return r.awaitHealthy(ctx)
	})
}

func (r *run) pause(ctx context.Context, s Step) error {
	n := r.nodesFrom(s)[0]
	return r.underSurge(ctx, n, func() error {
		defer r.exceptFailure(n)()
		if err := n.Process().Pause(); err != nil {
			return err
		}
		err := r.diagnosed(ctx, faultOf("", n), func() error { return r.hold(ctx, s) })
		return errors.Join(err, n.Process().Signal(syscall.SIGCONT))
	})
}

func (r *run) crash(ctx context.Context, s Step) error {
	nodes := r.nodesFrom(s)
	if len(nodes) == 1 {
		s.During = "" // no node is left to perform it
	}
	return r.kill(ctx, nodes[:1], func() error { return r.hold(ctx, s) })
}

// loseQuorum checks P9. With external NATS, the remaining node serves all clients. With embedded NATS, it refuses
// all publications.
func (r *run) loseQuorum(ctx context.Context, s Step) error {
	nodes := r.nodesFrom(s)
	return r.kill(ctx, nodes[1:], func() error {
		if !r.config.has(ExternalNATS) {
			return r.holdWithoutMajority(ctx, s, nodes[0])
		}
		if err := r.hold(ctx, s); err != nil {
			return err
		}
		isLocal := func(f *ledger.Feed) bool { return !f.Shared }
		if err := r.awaitTraffic(ctx, isLocal); err != nil {
			return err
		}
		return r.check(ctx, isLocal, settleTimeout)
	})
}

// holdWithoutMajority checks that the last node of the first region stops being ready, and then confirms no publication.
func (r *run) holdWithoutMajority(ctx context.Context, s Step, last *testbed.Node) error {
	r.require(ctx, "P9", func() error {
		if last.CheckReady(ctx) == nil {
			return fmt.Errorf("%s is ready without a majority of the core nodes", last.ID)
		}
		return nil
	})
	ticks.Sleep(ctx, attemptTimeout) // earlier attempts end
	before := map[*feed]uint64{}
	for _, f := range r.feeds {
		if f.region == r.regions[0] && !f.usesOutbox { // the database confirms the rows of the outbox
			_, before[f] = f.Progress()
		}
	}
	err := r.hold(ctx, s)
	for f, was := range before {
		if _, confirmed := f.Progress(); confirmed > was {
			r.ledger.Report("P9", "%s has confirmed publication %d on %s without a majority of the core nodes",
				last.ID, confirmed, f.Name)
		}
	}
	return err
}

// kill kills nodes, calls during, and starts the nodes again.
func (r *run) kill(ctx context.Context, nodes []*testbed.Node, during func() error) error {
	r.strike(ctx, nodes[0], func() {
		defer r.exceptFailure(nodes...)()
		for _, n := range nodes {
			n.Kill()
		}
	})
	err := r.diagnosed(ctx, faultOf("", nodes...), during)
	for _, n := range nodes {
		err = errors.Join(err, n.Start())
	}
	return err
}

func (r *run) crashNATS(ctx context.Context, s Step) error {
	server := r.regions[0].NATS[0]
	r.strike(ctx, nil, server.Kill)
	err := r.diagnosed(ctx, faultOf("nats-loss"), func() error { return r.hold(ctx, s) })
	return errors.Join(err, server.Start())
}

// cut blocks the traffic between two groups of endpoints until the returned function is called.
func (r *run) cut(ctx context.Context, affected *testbed.Node, some, others []string) (mend func()) {
	const id = "cut"
	r.strike(ctx, affected, func() {
		r.network.Break(id, some, others, proxy.Toxic{Cut: true})
		r.network.Break(id, others, some, proxy.Toxic{Cut: true})
	})
	return func() { r.network.Mend(id) }
}

func (r *run) cutLinks(ctx context.Context, s Step) error {
	nodes := r.nodesFrom(s)
	others, fault := []string{nodes[1].ID}, faultOf(checkup.NodeLinkRunbook, nodes[:2]...)
	if s.Action == Isolate {
		others, fault = everyEnd, faultOf("", nodes[0])
		defer r.exceptFailure(nodes[0])()
	}
	defer r.cut(ctx, nodes[0], []string{nodes[0].ID}, others)()
	if err := r.diagnosed(ctx, fault, func() error { return r.hold(ctx, s) }); err != nil {
		return err
	}
	if s.Action == CutLink {
		return r.checkRelease(ctx)
	}
	return r.checkNotices(ctx)
}

// cutRegion checks that the nodes stay ready and that local channels keep working (P17).
func (r *run) cutRegion(ctx context.Context, s Step) error {
	mend := r.cut(ctx, nil, []string{"east"}, []string{"west"})
	err := r.diagnosed(ctx, faultOf(checkup.LinkRunbook), func() error { return r.holdPartition(ctx, s) })
	mend()
	if err != nil {
		return err
	}
	return r.awaitLinks(ctx)
}

func (r *run) holdPartition(ctx context.Context, s Step) error {
	if err := r.hold(ctx, s); err != nil {
		return err
	}
	works := func(f *ledger.Feed) bool { return !f.Shared || f.Class == ledger.Fire }
	if err := errors.Join(r.awaitHealthy(ctx), r.awaitTraffic(ctx, works)); err != nil {
		return fmt.Errorf("while the regions are apart: %w", err)
	}
	return r.check(ctx, works, settleTimeout)
}

// fillDisk checks that a node survives a full disk, even if it is asked to upgrade.
func (r *run) fillDisk(ctx context.Context, s Step) error {
	n := r.nodesFrom(s)[0]
	if n.Disk == nil {
		return nil // needsDisks has reported the reason
	}
	return n.Disk.Fill(ctx, func() error {
		held := s
		if s.During == Upgrade {
			held.During = "" // only the node with the full disk is upgraded
		}
		err := r.diagnosed(ctx, faultOf("disk-full", n), func() error { return r.hold(ctx, held) })
		if err != nil || s.During != Upgrade {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, settleTimeout)
		defer cancel()
		if _, err := r.upgrade(attempt, n); err != nil { // the node may refuse it
			r.log("soak %v", err)
		}
		return nil
	})
}
