package bench

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"hawser/proto/codec"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
	"hawser/sim/testbed/ledger"
)

const (
	scaleTenant    = "demo"
	hmacSecretFile = "secrets/hmac.secret" // relative to populationPlan.ConfigDir
	// ledgerTimeout is how long a check waits for outstanding publications. It exceeds the 45 seconds
	// within which a node verifies an idle channel with history.
	ledgerTimeout = 90 * time.Second
	checkInterval = 500 * time.Millisecond
)

// populationPlan describes the clients of one process.
type populationPlan struct {
	Edges      []netip.AddrPort
	APIs       []string
	SpareNodes int    // the last nodes, which receive no clients until the traffic starts
	CAFile     string // the root for the nodes' client ports
	ConfigDir  string // the directory of a node, which contains the cluster's secrets
	Engine     string

	First, Clients  int // the number of the first client, and how many there are
	RoomSize        int
	Channels        int     // additional channels per client
	CentrifugoShare float64 // see usesCentrifugo
	// Window limits the concurrent connection attempts, and ReconnectWindow replaces it when the traffic starts.
	Window, ReconnectWindow int
	InSeries                bool // see roamers.nextNode

	NoticeWithin  time.Duration // see ledger.Client
	LedgerTimeout time.Duration // unless it is 0, replaces ledgerTimeout in a check

	// Rates per second. A ConnectRate of 0 means no limit.
	ConnectRate, PublishRate, RoomRate float64

	// MaxPublishing, unless it is 0, replaces the usual limit on the unconfirmed publications of each class.
	MaxPublishing int

	App *appPlan // nil except in the app benchmark
}

// prefixes returns the beginnings of the names of the personal channels and of the rooms.
func (p populationPlan) prefixes() (personal, room string) {
	if p.App != nil {
		return appPersonalPrefix, appRoomPrefix
	}
	return "user.", "fire.room."
}

// personalChannel returns the personal channel of the client with the given index in the population.
func (p populationPlan) personalChannel(i int) string {
	prefix, _ := p.prefixes()
	return prefix + strconv.Itoa(p.First+i)
}

// idleChannel returns one of the additional channels of a client.
func idleChannel(personal string, number int) string { return personal + "." + strconv.Itoa(number) }

// historyChannels returns the clients' channels with history, in the order in which they subscribe.
func (p populationPlan) historyChannels() (all []string) {
	for i := range p.Clients {
		personal := p.personalChannel(i)
		all = append(all, personal)
		for number := range p.Channels {
			all = append(all, idleChannel(personal, number))
		}
	}
	return all
}

func (p populationPlan) rooms() int { return (p.Clients + p.RoomSize - 1) / p.RoomSize }

// population is a group of clients with their publishers and their ledger. No room has members in
// two populations, so each ledger is complete by itself.
type population struct {
	// Immutable after newPopulation.
	plan    populationPlan
	secret  string // signs the clients' tokens
	ledger  ledger.Ledger
	swarm   *swarm
	clients *roamers
	traffic *scaleTraffic

	centrifugoRequest []byte // replaces swarm.request for Centrifugo clients

	// Owned by the goroutine that calls follow.
	deliveries ledger.Deliveries // the totals at the previous check
	violations int

	mu     sync.Mutex  // if a loop's mu is also needed, lock the loop's mu first
	counts scaleCounts // guarded by mu; the events since the previous check
}

// newPopulation starts to connect the clients. The caller must call close unless there is an error.
func newPopulation(plan populationPlan) (*population, error) {
	secret, secretErr := textfile.Read(filepath.Join(plan.ConfigDir, hmacSecretFile))
	u := &url.URL{Scheme: "wss", Host: "127.0.0.1", Path: "/ws/" + scaleTenant} // the name in the certificate
	secure, tlsErr := tlsOptions{keyExchange: "x25519", caFile: plan.CAFile}.clientConfig(u)
	if err := errors.Join(secretErr, tlsErr); err != nil {
		return nil, err
	}
	p := &population{plan: plan, secret: strings.TrimSpace(secret)}
	p.centrifugoRequest = upgradeRequest(&url.URL{Host: u.Host, Path: centrifugoPath}, centrifugal{}.subprotocol())
	var err error
	if p.traffic, err = newScaleTraffic(plan); err != nil {
		return nil, err
	}
	p.swarm, err = newSwarm(swarmConfig{
		url:    u,
		codec:  codec.Proto,
		engine: plan.Engine,
		window: plan.Window,
		source: 1 + plan.First/sourcePorts, // the nodes use the first address
		tls:    secure,
	})
	if err != nil {
		return nil, err
	}
	p.clients = newRoamers(p.swarm, plan.Edges, plan.Clients, plan.personalChannel)
	p.clients.spare.Store(int64(plan.SpareNodes))
	p.clients.turns.Store(int64(plan.First))
	p.clients.inSeries.Store(plan.InSeries)
	p.openAccounts()
	p.clients.connectEvery(intervalOf(plan.ConnectRate))
	return p, nil
}

// intervalOf converts a rate per second. It returns 0 for a rate of 0.
func intervalOf(rate float64) time.Duration {
	if rate == 0 {
		return 0
	}
	return time.Duration(float64(time.Second) / rate)
}

// openAccounts adds the channels and their subscribers to the ledger.
func (p *population) openAccounts() {
	_, prefix := p.plan.prefixes()
	clients := slices.Clone(p.clients.all)
	if p.plan.App != nil { // the members of a room must not connect together, or a server could combine their joins
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(clients), func(i, j int) {
			clients[i], clients[j] = clients[j], clients[i]
		})
	}
	var room *scaleFeed
	for i, client := range clients {
		if i%p.plan.RoomSize == 0 {
			room = &scaleFeed{
				Feed: p.ledger.AddFeed(ledger.Feed{Name: prefix + strconv.Itoa(p.plan.First+i), Class: ledger.Fire}),
			}
			p.traffic.rooms = append(p.traffic.rooms, room)
		}
		personal := &scaleFeed{
			Feed:  p.ledger.AddFeed(ledger.Feed{Name: client.channel, Class: ledger.History}),
			owner: client,
		}
		p.traffic.personal = append(p.traffic.personal, personal)
		isCentrifugo := usesCentrifugo(p.plan.First+i, p.plan.CentrifugoShare)
		owner := ledger.Client{
			Name:         client.channel,
			Recovers:     true,
			Warned:       !isCentrifugo,
			NoticeWithin: p.plan.NoticeWithin,
		}
		client.loop.mu.Lock()
		client.audit = &audit{
			population:   p,
			client:       owner,
			histories:    make([]history, 1+p.plan.Channels),
			personal:     personal.Open(owner),
			room:         room.Open(owner),
			isCentrifugo: isCentrifugo,
		}
		client.audit.histories[0].account = client.audit.personal
		client.loop.mu.Unlock()
	}
}

func (p *population) close() {
	p.traffic.close()
	p.clients.close()
	p.swarm.close()
}

// count records an event for the next check.
func (p *population) count(change func(*scaleCounts)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(&p.counts)
}

// follow carries out an order.
func (p *population) follow(ctx context.Context, o order) scaleCounts {
	switch o {
	case orderCheck:
		return p.check(ctx)
	case orderPublish:
		p.clients.spare.Store(0)
		p.clients.narrowWindow(p.plan.Window - p.plan.ReconnectWindow)
		p.traffic.start(ctx, p.plan)
	}
	p.clients.mu.Lock()
	defer p.clients.mu.Unlock()
	return scaleCounts{Up: p.clients.count.up}
}

// check waits until the clients have received the publications that are confirmed now, or have been told
// of their loss. It returns the events since the previous check.
func (p *population) check(ctx context.Context) scaleCounts {
	checkpoint := p.ledger.Checkpoint(func(*ledger.Feed) bool { return true })
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(p.plan.LedgerTimeout, ledgerTimeout))
	defer cancel()
	_ = ticks.Await(ctx, checkInterval, func() bool { return checkpoint.Outstanding() == 0 }) // Close reports the rest
	checkpoint.Close()

	var counts scaleCounts
	p.count(func(c *scaleCounts) { counts, *c = *c, scaleCounts{} })
	connections, clients := p.swarm.takeCounts(), p.clients.takeCounts()
	counts.Up, counts.Moves = clients.up, clients.moves
	counts.Failed, counts.LongestReconnect = connections.failed, clients.back.Max()
	if connections.firstError != nil {
		counts.FirstError = connections.firstError.Error()
	}
	counts.Confirmed = int(p.traffic.confirmed.Swap(0))
	counts.FailedCalls = int(p.traffic.failed.Swap(0))
	if text := p.traffic.firstError.Swap(nil); text != nil {
		counts.FirstCallError = *text
	}
	p.addLedgerCounts(&counts)
	return counts
}

// addLedgerCounts adds what the ledger has recorded since the previous call.
func (p *population) addLedgerCounts(c *scaleCounts) {
	sum := p.ledger.Deliveries()
	c.Deliveries = sum.Since(p.deliveries)
	first, total := p.ledger.Violations()
	for _, v := range first[min(p.violations, len(first)):] {
		c.Examples = append(c.Examples, v.String())
	}
	c.Violations = total - p.violations
	p.deliveries, p.violations = sum, total
}
