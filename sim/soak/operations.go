package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"hawser/cluster/admin/api"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/ticks"
	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

const (
	// raceRounds is how often an action tries to win a race against a new subscription, within raceTime.
	raceRounds = 12
	raceTime   = 5 * time.Second
	// absenceTime exceeds the time for which a node keeps following a channel without subscribers.
	absenceTime = 13 * time.Second
)

// operation returns an action that takes no node or link out of service, or nil for any other action.
func (r *run) operation(action Cause) func(context.Context, Step) error {
	switch action {
	case ChangePermission: // a channel is closed to new subscribers
		return r.changePermission
	case RotateSecret: // a tenant's signing secret and Pusher secret are revoked
		return r.rotateSecret
	case RevokeKey: // a tenant's API key and NATS password are revoked
		return r.revokeKey
	case Block: // a user is blocked
		return r.block
	case Subscribe: // a publication immediately follows a subscription
		return r.subscribeAndPublish
	case Meet: // a join immediately follows a subscription
		return r.subscribeAndJoin
	case Takeover: // a second connection claims a session
		return r.takeOver
	case Absence: // clients are offline while their quiet channels get one publication
		return r.absence
	case StoreSettings: // the cluster stops using the shared settings in its files
		return r.storeSettings
	case AddHistory:
		return r.addHistory
	case AddState:
		return r.addState
	case RotateKeys:
		return r.rotateKeys
	case RollBack:
		return r.rollBack
	}
	return nil
}

// newName returns a name for a channel or a user that the run has not used yet.
func (r *run) newName(prefix string) string {
	r.names++
	return prefix + "n" + strconv.Itoa(r.names)
}

// changeClass checks that nodes with different rules are reported and lose nothing (P16).
func (r *run) changeClass(ctx context.Context, s Step) error {
	r.classChanges++
	apply, nodes := r.restart, r.regions[0].Nodes()
	if r.config.allows(Upgrade) && s.Node%3 > 0 {
		apply = func(ctx context.Context, n *testbed.Node) error {
			_, err := r.upgrade(ctx, n)
			return err
		}
	}
	return r.roll(ctx, func(ctx context.Context, n *testbed.Node) error {
		n.Settings["channels"] = r.rules()
		if err := apply(ctx, n); err != nil || n != nodes[0] || len(nodes) == 1 {
			return err
		}
		isUnchanged := func(f *ledger.Feed) bool {
			return f.Class == ledger.Fire && !strings.Contains(f.Name, "/switch-")
		}
		if err := errors.Join(r.awaitHealthy(ctx), r.awaitTraffic(ctx, isUnchanged)); err != nil {
			return err
		}
		r.require(ctx, "P16", func() error {
			checkup, err := testbed.Admin(nodes...).Checkup(ctx)
			namesChannels := func(f api.Finding) bool { return strings.Contains(f.What, "channels") }
			if err == nil && !slices.ContainsFunc(checkup.Findings, namesChannels) {
				return fmt.Errorf("the checkup does not report that the channel rules of %s differ: %v",
					n.ID, checkup.Findings)
			}
			return err
		})
		ticks.Sleep(ctx, s.Length)
		return r.checkNotices(ctx)
	})
}

// changePermission checks that new subscriptions are refused after a change of the rules.
func (r *run) changePermission(ctx context.Context, _ Step) error {
	g := r.regions[0]
	f := r.newFeed(g, mainTenant, gatedChannel(r.closedChannels), ledger.Feed{Class: ledger.Fire})
	earlier := r.addClients(f, visitor{})
	if err := awaitOnline(ctx, earlier); err != nil {
		return err
	}
	r.closedChannels++
	r.exempt(earlier) // the new rules also end the existing subscriptions
	var err error
	if r.config.has(StoredSettings) {
		err = r.applySettings(ctx)
	} else {
		err = r.reloadRules(ctx, f)
	}
	if err != nil {
		return err
	}
	r.addClients(f, visitor{forbidden: ledger.Authorization})
	r.traffic.start(func(ctx context.Context) { r.publishLoop(ctx, f) })
	return nil
}

// reload makes a node read its current settings, without waiting for the result.
func reload(n *testbed.Node) error {
	return errors.Join(n.Configure(), n.Process().Signal(syscall.SIGHUP))
}

// reloadRules closes a channel on one node after another.
func (r *run) reloadRules(ctx context.Context, f *feed) error {
	for _, n := range f.region.Nodes() {
		n.Settings["channels"] = r.rules()
		if err := reload(n); err != nil {
			return err
		}
		err := retry(ctx, func() error {
			channel, err := testbed.Admin(n).Channel(ctx, f.tenant, f.channel)
			if err != nil {
				return err
			}
			if channel.Rule == nil || channel.Rule.Subscribe != "refuse" {
				return fmt.Errorf("%s has not reloaded its rules", n.ID)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// exempt ends the right of clients to be served.
func (r *run) exempt(clients []*member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range clients {
		m.permitted = false
		m.Account.Exempt()
	}
}

// revoke connects clients to the private channel and calls revocation. The clients then keep trying to
// return until the end of the run, and must not receive anything that is published later.
func (r *run) revoke(ctx context.Context, v visitor, revocation func() error) error {
	clients := r.addClients(r.private, v)
	connecting, cancel := context.WithTimeout(ctx, raceTime)
	defer cancel()
	_ = awaitOnline(connecting, clients) // a fault may keep some of them offline
	r.exempt(clients)
	if err := revocation(); err != nil {
		return err
	}
	for _, m := range clients {
		m.Account.Revoked()
	}
	return nil
}

// running returns a node of the first region that is running.
func (r *run) running(s Step) *testbed.Node {
	nodes := r.nodesFrom(s)
	return nodes[max(0, slices.IndexFunc(nodes, func(n *testbed.Node) bool { return n.Process().Running() }))]
}

func (r *run) block(ctx context.Context, s Step) error {
	request := &appv1.BlockRequest{
		Tenant: mainTenant,
		User:   r.newName("blocked-"),
		ForMs:  uint64((24 * time.Hour).Milliseconds()),
	}
	return r.revoke(ctx, visitor{user: request.User}, func() error {
		return retry(ctx, func() error {
			return r.call(ctx, r.regions[0], r.running(s), mainTenant, "block", request, nil)
		})
	})
}

func (r *run) rotateSecret(ctx context.Context, _ Step) error {
	leaked := r.regions[0].keys.of(mainTenant)
	return r.revoke(ctx, visitor{keys: leaked}, func() error {
		return r.replaceTenantKeys(ctx, signingSecret, pusherSecret)
	})
}

func (r *run) revokeKey(ctx context.Context, _ Step) error {
	return r.replaceTenantKeys(ctx, apiKey, natsPassword)
}

// race starts one subscriber after another, each on a new channel, and calls then as soon as it has subscribed.
func (r *run) race(
	ctx context.Context,
	prefix string,
	kinds []subscriber.Kind,
	v visitor,
	then func(context.Context, *feed),
) {
	ctx, cancel := context.WithTimeout(ctx, raceTime)
	defer cancel()
	for round := 0; round < raceRounds && ctx.Err() == nil; round++ {
		f := r.newFeed(r.regions[0], mainTenant, r.newName(prefix), ledger.Feed{Class: ledger.Fire})
		f.turn = round / 2 // the load balancer advances by one node in each round
		select {
		case <-r.addClient(f, kinds[round%len(kinds)], v).Subscribed():
			then(ctx, f)
		case <-time.After(attemptTimeout):
		case <-ctx.Done():
		}
	}
}

func (r *run) subscribeAndPublish(ctx context.Context, _ Step) error {
	// HTTP clients are left out for the reason given in addClients.
	kinds := slices.DeleteFunc(slices.Clone(r.config.Kinds), func(k subscriber.Kind) bool {
		return k == subscriber.HTTP
	})
	r.race(ctx, "live.", kinds, visitor{}, func(ctx context.Context, f *feed) { r.publishNext(ctx, f) })
	return nil
}

func (r *run) subscribeAndJoin(ctx context.Context, _ Step) error {
	// The SDK would repair a lost join from the list of members.
	kinds := []subscriber.Kind{subscriber.Plain, subscriber.CentrifugoJSON}
	r.race(ctx, "room.", kinds, visitor{joins: true}, func(ctx context.Context, f *feed) {
		own := r.newFeed(f.region, f.tenant, f.channel, ledger.Feed{Class: ledger.Fire})
		select {
		case <-r.addClient(own, subscriber.Plain, visitor{user: strconv.FormatUint(f.Begin(), 10)}).Subscribed():
			f.Confirm("")
		case <-ctx.Done():
		}
	})
	return nil
}

// takeOver checks that the older of two connections of one session is closed (P2).
func (r *run) takeOver(ctx context.Context, _ Step) error {
	user := r.newName("user-")
	for range r.regions[0].Nodes() {
		older := r.addClient(r.busy, subscriber.Plain, visitor{user: user})
		if err := awaitOnline(ctx, []*member{older}); err != nil {
			return err
		}
		before := older.Disconnects()
		r.addClient(r.busy, subscriber.Plain, visitor{user: user, session: older.Session()})
		r.require(ctx, "P2", func() error {
			if older.Disconnects() == before {
				return fmt.Errorf("%s is still connected after another connection has resumed its session",
					older.Account)
			}
			return nil
		})
	}
	return nil
}

// absence checks that recovery depends only on a channel's own history.
func (r *run) absence(ctx context.Context, s Step) error {
	quiet := r.newFeed(r.regions[0], mainTenant, r.newName("feed."), ledger.Feed{Class: ledger.History})
	clients := append(r.addClients(quiet, visitor{}), r.addClients(r.busy, visitor{})...)
	if err := awaitOnline(ctx, clients); err != nil {
		return err
	}
	// The busy channel drops publications.
	ticks.Sleep(ctx, time.Duration(1.5*shortRetention/r.config.Rate*float64(time.Second)))
	for _, m := range clients {
		m.SetAway(true)
		defer m.SetAway(false)
	}
	publishing, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	if !r.publishNext(publishing, quiet) {
		return quiet.stalled()
	}
	s.Length = absenceTime
	return r.hold(ctx, s)
}
