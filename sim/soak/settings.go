package soak

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hawser/edge/node/config"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

// reloadTime is how long a node may take to apply a reload.
const reloadTime = 15 * time.Second

// applySettings stores the current rules and keys in the first region.
func (r *run) applySettings(ctx context.Context, revoked ...keys) error {
	g, file := r.regions[0], filepath.Join(r.dir, "settings.yml")
	g.settings["channels"] = r.rules()
	if err := g.settings.Write(file); err != nil {
		return err
	}
	return r.changeSettings(ctx, []string{"apply", file}, revoked...)
}

// changeSettings runs "hawser config" once. It checks that the change disconnects no client (P4), and that
// no node accepts the revoked keys afterward.
func (r *run) changeSettings(ctx context.Context, args []string, revoked ...keys) error {
	// If a node has just been killed, its clients must have returned before they are watched.
	if err := errors.Join(r.awaitTraffic(ctx, withoutHistory), awaitOnline(ctx, r.permitted())); err != nil {
		return err
	}
	disconnected := r.watchConnections(func(m *member) bool {
		return !m.feed.changesRule() || m.Kind != subscriber.Plain // this client reconnects if its subscription ends
	})
	var urls []string
	for _, n := range r.regions[0].Nodes() {
		urls = append(urls, "http://"+n.Admin)
	}
	command := slices.Concat([]string{"config"}, args, []string{"--admin", strings.Join(urls, ",")})
	output, err := r.runProgram(ctx, command...)
	if err != nil {
		return err
	}
	for _, k := range revoked {
		r.revokeShared(ctx, k)
	}
	r.log("soak %s", output)
	err = r.awaitTraffic(ctx, withoutHistory)
	if all := disconnected(); len(all) > 0 {
		r.ledger.Report("P4", "hawser config %s has disconnected %q", args[0], all)
	}
	return err
}

// revokeShared starts to present shared keys that the cluster has just revoked, with backends and with clients.
func (r *run) revokeShared(ctx context.Context, k keys) {
	invalid := r.recordRevoked(r.sharedKeys(k)...)
	r.checkRejected(ctx, invalid...)
	r.watchInvalid(invalid...)
	if k[signingSecret] != "" {
		r.addClients(r.sharedKeyed, visitor{keys: k, forbidden: ledger.Revocation})
	}
}

// storeSettings also revokes the spare keys, which stay in the nodes' files. No later step may bring them back.
func (r *run) storeSettings(ctx context.Context, _ Step) error {
	g := r.regions[0]
	r.checkAccepted(ctx, r.sharedKeys(g.spare)...)
	r.acceptKeys(g.settings, g.keys.of(unregisteredTenant))
	return r.applySettings(ctx, g.spare)
}

// changesRule reports whether an action may change the class of the feed's channel.
func (f *feed) changesRule() bool {
	return slices.Contains(switchChannels[:], f.channel) || strings.HasPrefix(f.channel, latePrefix)
}

// omitStoredKeys leaves only a node's own keys in its file, so that it must fetch the others.
func omitStoredKeys(n *testbed.Node) {
	for _, k := range config.Keys(config.Default()) {
		if k.IsStored() {
			delete(n.Settings, k.Path)
		}
	}
}

// exchangeClasses is the action ChangeClass for stored settings.
func (r *run) exchangeClasses(ctx context.Context, _ Step) error {
	r.classChanges++
	return r.applySettings(ctx)
}

// startFeed adds a feed with clients and steady traffic to a run that is in progress.
func (r *run) startFeed(ctx context.Context, channel string, class ledger.Class) error {
	f := r.addFeed(r.regions[0], mainTenant, channel, ledger.Feed{Class: class})
	r.traffic.start(func(ctx context.Context) { r.publishLoop(ctx, f) })
	return awaitOnline(ctx, r.addClients(f, visitor{}))
}

// addHistory gives a busy channel a history. A second channel of the new rule must then satisfy P1.
func (r *run) addHistory(ctx context.Context, _ Step) error {
	prefix := r.newName(latePrefix)
	if err := r.startFeed(ctx, prefix+".before", ledger.Fire); err != nil {
		return err
	}
	r.addedRules = append(r.addedRules, addedRule{prefix + ".*", "history"})
	if err := r.applySettings(ctx); err != nil {
		return err
	}
	return r.startFeed(ctx, prefix+".after", ledger.History)
}

// addState turns a busy channel into a state channel. Its subscriptions may end, but each confirmed
// publication must arrive unless the client is told. New clients of the channel must then satisfy P14.
func (r *run) addState(ctx context.Context, _ Step) error {
	f := r.newFeed(r.regions[0], mainTenant, r.newName(latePrefix), ledger.Feed{Class: ledger.Fire, Ends: true})
	earlier := newGroup(ctx)
	defer earlier.stop()
	earlier.start(func(ctx context.Context) { r.publishLoop(ctx, f) })
	clients := r.addClients(f, visitor{group: earlier})
	if err := awaitOnline(ctx, clients); err != nil {
		return err
	}
	r.addedRules = append(r.addedRules, addedRule{f.channel, "state"})
	if err := errors.Join(r.applySettings(ctx), r.checkNotices(ctx)); err != nil {
		return err
	}
	r.exempt(clients)
	earlier.stop()
	return r.startFeed(ctx, f.channel, ledger.State)
}

// rotateKeys replaces all shared keys in two changes. If the settings are stored, the nodes' files keep the old ones.
func (r *run) rotateKeys(ctx context.Context, _ Step) error {
	g := r.regions[0]
	old, next := g.keys.of(unregisteredTenant), newKeys()
	if err := r.changeKeys(ctx, old.only(centrifugoKey, pusherSecret), next, old); err != nil {
		return err
	}
	r.checkAccepted(ctx, r.sharedKeys(next)...)
	g.keys.setShared(next)
	return r.changeKeys(ctx, old.only(signingSecret, apiKey), next)
}

// changeKeys makes the given shared keys the valid ones, with "hawser config" or with a reload of each node.
func (r *run) changeKeys(ctx context.Context, revoked keys, valid ...keys) error {
	g := r.regions[0]
	r.acceptKeys(g.settings, valid...)
	if r.config.has(StoredSettings) {
		return r.applySettings(ctx, revoked)
	}
	for _, n := range g.Nodes() {
		r.acceptKeys(n.Settings, valid...)
		if err := reload(n); err != nil {
			return err
		}
	}
	r.onRunningNodes(func(n *testbed.Node) { // nothing else shows when a reload has ended
		reloading, cancel := context.WithTimeout(ctx, reloadTime)
		defer cancel()
		for _, k := range r.sharedKeys(revoked) {
			for _, p := range r.probes(n, k) {
				// revokeShared reports a failure.
				_ = ticks.Await(reloading, pollInterval, func() bool { return p.try(ctx) != nil })
			}
		}
	})
	r.revokeShared(ctx, revoked)
	return nil
}

// rollBack adds keys and exchanges two classes, and then returns to the previous version.
func (r *run) rollBack(ctx context.Context, s Step) error {
	g := r.regions[0]
	current, added := g.keys.of(unregisteredTenant), newKeys().only(signingSecret, apiKey)
	r.acceptKeys(g.settings, current, added)
	if err := r.exchangeClasses(ctx, s); err != nil {
		return err
	}
	r.checkAccepted(ctx, r.sharedKeys(added)...)
	r.classChanges--
	r.acceptKeys(g.settings, current)
	return r.changeSettings(ctx, []string{"rollback"}, added)
}
