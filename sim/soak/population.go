package soak

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	"hawser/proto/support/ticks"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

// measuredChannels is the number of channels in a run without a Combination. Each client subscribes to one.
const measuredChannels = 8

// Channels that have their own rule or their own filter.
const (
	chatChannel     = "chat"          // a client publishes
	screenedChat    = "chat-screened" // a filter refuses all publications of clients
	privateChannel  = "private-feed"  // requires a grant, or the signature of a Pusher client
	screenedChannel = "live.screened" // a filter refuses all subscriptions
)

// directChannel has no publications. Its subscribers are sessions of directUser, who receives direct messages.
const directChannel, directUser = "live.direct", "recipient"

// latePrefix starts the names of the channels that get their own rule while they are in use.
const latePrefix = "late."

// switchChannels exchange their classes in the action ChangeClass.
var switchChannels = [2]string{"switch-a", "switch-b"}

// gatedChannel returns the channel that the given ChangePermission action closes.
func gatedChannel(i int) string { return "gated." + strconv.Itoa(i) }

// feed is a channel with a publisher in one region.
type feed struct {
	*ledger.Feed
	region          *region
	tenant, channel string
	usesOutbox      bool
	aim             aim
	failure         atomic.Pointer[string] // describes the latest attempt that has failed

	// Owned by the publisher.
	turn     int    // selects the node for the next attempt
	number   uint64 // the number for which the entrance was chosen
	entrance *entrance
}

// member is a client of the run.
type member struct {
	*subscriber.Client
	feed      *feed
	permitted bool // the client must be online whenever the cluster is healthy; guarded by run.mu
}

// newFeed returns a feed on which nothing is published yet.
func (r *run) newFeed(g *region, tenant, channel string, properties ledger.Feed) *feed {
	properties.Name = g.name + "/" + tenant + "/" + channel
	if properties.Class == ledger.History && r.config.Combination != nil {
		const recoveryMessages = 1000 // the default of edge.recovery_messages
		properties.Retained = uint64(min(r.retention(), recoveryMessages) - 1)
	}
	return &feed{Feed: r.ledger.AddFeed(properties), region: g, tenant: tenant, channel: channel}
}

// addFeed returns a feed on which the run publishes at a steady rate.
func (r *run) addFeed(g *region, tenant, channel string, properties ledger.Feed) *feed {
	f := r.newFeed(g, tenant, channel, properties)
	r.feeds = append(r.feeds, f)
	return f
}

// visitor describes a client. Its zero value is a client in the feed's region, with a valid token that
// grants the channel.
type visitor struct {
	region    *region
	user      string
	node      string // see subscriber.Config.Node
	keys      keys   // replace the valid keys
	token     string // replaces the valid token, and leaves a Pusher client without a signature
	forbidden string // see ledger.Client
	joins     bool
	session   string // a resume token
	group     *group // stops the client before the end of the run; such a client need not stay online
}

// addClient starts a client that normally runs until the end of the run.
func (r *run) addClient(f *feed, kind subscriber.Kind, v visitor) *member {
	r.mu.Lock()
	defer r.mu.Unlock()
	if v.region == nil {
		v.region = f.region
	}
	name := fmt.Sprintf("%s-%s-%d", v.region.name, kind, len(r.members))
	if f.channel == directChannel {
		v.user = directUser
	} else if v.user == "" {
		v.user = name
	}
	owner := kind.Describe(name)
	owner.Region, owner.Forbidden = v.region.name, v.forbidden
	cfg := subscriber.Config{
		Kind:        kind,
		Tenant:      f.tenant,
		Channel:     f.channel,
		Account:     f.Open(owner),
		Front:       &v.region.Front,
		Node:        v.node,
		User:        v.user,
		TLS:         r.tlsOf(len(r.members)),
		Joins:       v.joins,
		ResumeToken: v.session,
		StableAfter: r.config.StableAfter,
	}
	signer := func() keys { return cmp.Or(v.keys, v.region.keys.of(f.tenant)) }
	if v.token != "" {
		cfg.Token = func() string { return v.token }
	} else if r.config.Combination != nil || f.channel == directChannel {
		cfg.Token = func() string { return signer().token(f.tenant, v.user, f.channel) }
	}
	if v.token == "" && f.channel == privateChannel {
		cfg.PusherSecret = func() string { return signer()[pusherSecret] }
	}
	if r.loginProxy != nil && v.token == "" && f.channel != privateChannel {
		cfg.LoginHeaders = map[string]string{"X-User": v.user}
	}
	r.disconnects.observe(&cfg)
	m := &member{Client: subscriber.New(cfg), feed: f, permitted: v.forbidden == "" && v.group == nil}
	r.members = append(r.members, m)
	cmp.Or(v.group, r.clients).start(func(ctx context.Context) {
		if err := m.Run(ctx); err != nil {
			r.fail(fmt.Errorf("a client of the kind %s cannot start: %w", kind, err))
		}
	})
	return m
}

// tlsOf returns the TLS settings of the client with the given number. In a run without a Combination,
// every third client uses TLS 1.2.
func (r *run) tlsOf(number int) *tls.Config {
	if r.tls == nil || r.config.Combination != nil || number%3 != 2 {
		return r.tls
	}
	older := r.tls.Clone()
	older.MinVersion, older.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	return older
}

// addClients starts one client of each kind that can subscribe to the feed.
func (r *run) addClients(f *feed, v visitor) (all []*member) {
	for _, kind := range r.config.Kinds {
		switch {
		case f.Class == ledger.State && !kind.IsSDK():
		case f.tenant != mainTenant && !kind.IsNative():
		case kind == subscriber.Pusher && f.channel == directChannel:
		case kind == subscriber.HTTP && f.Class == ledger.Fire && v.forbidden == "":
			// P15's exceptions assume one node per client.
		default:
			all = append(all, r.addClient(f, kind, v))
		}
	}
	if r.admitsRaw(f, v) {
		all = append(all, r.addClient(f, subscriber.Raw, v))
	}
	return all
}

// permitted returns the clients that must be online whenever the cluster is healthy.
func (r *run) permitted() []*member {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.members), func(m *member) bool { return !m.permitted })
}

// populateEvenly divides the configured number of clients among the kinds and the channels.
func (r *run) populateEvenly(ctx context.Context) {
	g, fire := r.regions[0], ledger.Feed{Class: ledger.Fire}
	r.addFeed(g, mainTenant, "feed.0", ledger.Feed{})
	r.addFeed(g, mainTenant, "live.0", fire)
	r.addFeed(g, mainTenant, directChannel, fire)
	r.addFeed(g, mainTenant, chatChannel, ledger.Feed{Class: ledger.Fire, FromClient: true})
	r.addFeed(g, mainTenant, "board.0", ledger.Feed{Class: ledger.State})
	for len(r.feeds) < measuredChannels {
		r.addFeed(g, mainTenant, "feed."+strconv.Itoa(len(r.feeds)), ledger.Feed{})
	}
	fmt.Fprintf(r.config.Progress, "connecting %d clients\n", r.config.Clients)
	kinds := r.config.Kinds
	for i := 0; i < r.config.Clients && ticks.Sleep(ctx, connectInterval); i++ {
		f, kind := r.feeds[i/len(kinds)%measuredChannels], kinds[i%len(kinds)]
		lacksState := f.Class == ledger.State && !kind.IsSDK()
		lacksDirect := f.channel == directChannel && kind == subscriber.Pusher
		if lacksState || lacksDirect {
			f = r.feeds[1]
		}
		r.addClient(f, kind, visitor{})
	}
}

// populateCombination starts clients of each kind on each sort of channel that the features allow.
func (r *run) populateCombination() {
	g := r.regions[0]
	history := ledger.Feed{Class: ledger.History}
	fire := ledger.Feed{Class: ledger.Fire}
	state := ledger.Feed{Class: ledger.State}
	r.busy, r.private = r.addFeed(g, mainTenant, "feed.0", history), r.addFeed(g, mainTenant, privateChannel, history)
	r.busy.aim, r.private.aim, r.sharedKeyed = around, through, r.private
	// A node generates a message ID only if the caller sends no idempotency key, so one feed sends none.
	r.addFeed(g, mainTenant, "feed.keyless", ledger.Feed{Class: ledger.History, Keyless: true}).aim = through
	r.addFeed(g, mainTenant, "live.0", fire).aim = around
	r.addFeed(g, mainTenant, directChannel, fire)
	r.addFeed(g, otherTenant, "feed.0", history)
	r.addFeed(g, otherTenant, "live.0", fire).aim = through
	if r.config.has(Tenants) {
		r.sharedKeyed = r.addFeed(g, unregisteredTenant, "feed.0", history)
	}
	r.addFeed(g, mainTenant, chatChannel, ledger.Feed{Class: ledger.Fire, FromClient: true})
	for _, channel := range switchChannels {
		r.addFeed(g, mainTenant, channel, fire) // the weaker guarantee must hold in both classes
	}
	if r.config.has(State) {
		r.addFeed(g, mainTenant, "board.0", state).aim = around
	}
	if r.config.has(Regions) {
		west := r.regions[1]
		r.addFeed(west, mainTenant, "feed.0", history)
		r.addFeed(g, mainTenant, "shared.live", ledger.Feed{Class: ledger.Fire, Shared: true})
		r.addFeed(west, mainTenant, "shared.feed", ledger.Feed{Class: ledger.History, Shared: true})
		if r.config.has(State) {
			r.addFeed(g, mainTenant, "shared.board", ledger.Feed{Class: ledger.State, Shared: true})
		}
	}
	r.addOutboxFeeds()
	for _, f := range r.feeds {
		for _, at := range r.regions {
			isVisible := f.Shared || at == f.region
			if f.aim != around && isVisible {
				r.addClients(f, visitor{region: at})
			}
		}
	}
	for _, n := range g.Nodes() {
		r.addResidents(n)
	}
	r.addIntruders()
}

// addIntruders starts clients that must never receive anything.
func (r *run) addIntruders() {
	g := r.regions[0]
	intrude := func(f *feed, guarantee, token string) { r.addClients(f, visitor{forbidden: guarantee, token: token}) }
	intrude(r.private, ledger.Authorization, g.keys.of(mainTenant).token(mainTenant, "intruder"))
	intrude(r.private, "P13", g.keys.of(otherTenant).token(otherTenant, "intruder", privateChannel))
	if r.loginProxy != nil {
		r.addClient(r.busy, subscriber.CentrifugoJSON, visitor{user: refusedUser, forbidden: ledger.Authorization})
	}
	if r.config.has(Filters) {
		intrude(r.addFeed(g, mainTenant, screenedChannel, ledger.Feed{Class: ledger.Fire}), ledger.Authorization, "")
	}
	if !r.config.has(Tenants) {
		return
	}
	for _, foreign := range []keys{g.keys.of(unregisteredTenant), g.keys.of(otherTenant)} {
		r.addClients(r.private, visitor{keys: foreign, forbidden: "P13"})
	}
	if r.config.has(Regions) { // in west, the name is not registered, so it is another tenant
		f := r.addFeed(g, eastTenant, "shared.feed", ledger.Feed{Class: ledger.History, Shared: true})
		r.addClients(f, visitor{})
		r.addClients(f, visitor{region: r.regions[1], forbidden: "P13"})
	}
}
