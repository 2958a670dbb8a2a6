package soak

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"hawser/edge/node/config"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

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
	command := exec.CommandContext(ctx, r.config.Program, slices.Concat([]string{"config"}, args, []string{"--admin", strings.Join(urls, ",")})...)
	command.Env = testbed.Environ()
	output, err := command.CombinedOutput()
	if err != nil {
		return fmt.Errorf("hawser config %s: %w\n%s", args[0], err, output)
	}
	for _, k := range revoked {
		r.watchRevoked(k)
	}
	r.log("soak %s", output)
	err = r.awaitTraffic(ctx, withoutHistory)
	if all := disconnected(); len(all) > 0 {
		r.ledger.Report("P4", "hawser config %s has disconnected %q", args[0], all)
	}
	return err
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

// rotateKeys replaces the shared signing secret and API key in two changes. The nodes' files keep the old ones.
func (r *run) rotateKeys(ctx context.Context, _ Step) error {
	g := r.regions[0]
	old, next := g.keys.of(unregisteredTenant), newKeys()
	acceptKeys(g.settings, next, old)
	if err := r.applySettings(ctx); err != nil {
		return err
	}
	r.checkAccepted(ctx, next)
	g.keys.setShared(next)
	acceptKeys(g.settings, next)
	return r.applySettings(ctx, old)
}

// rollBack adds keys and exchanges two classes, and then returns to the previous version.
func (r *run) rollBack(ctx context.Context, s Step) error {
	g := r.regions[0]
	current, added := g.keys.of(unregisteredTenant), newKeys()
	acceptKeys(g.settings, current, added)
	if err := r.exchangeClasses(ctx, s); err != nil {
		return err
	}
	r.checkAccepted(ctx, added)
	r.classChanges--
	acceptKeys(g.settings, current)
	return r.changeSettings(ctx, []string{"rollback"}, added)
}
