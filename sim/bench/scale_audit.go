package bench

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/edge/auth"
	clientv1 "hawser/proto/client/v1"
	"hawser/sim/testbed/ledger"
)

// audit records what one client of the scale benchmark receives. It outlives the client's connections.
type audit struct {
	// Immutable.
	population     *population
	client         ledger.Client
	personal, room *ledger.Account
	isCentrifugo   bool // the client uses the Centrifugo protocol

	// Guarded by loop.mu.
	session   string
	histories []history     // the personal channel, followed by the additional ones
	online    time.Time     // when the client last connected, not counting moves
	degraded  time.Time     // when the current "degraded" notice began; zero if there is none
	expected  []expectation // the personal publications that have begun but not arrived
}

// history is a client's record of one channel with history.
type history struct {
	position *clientv1.Position // nil before the first subscription
	account  *ledger.Account    // an additional channel has none before its first publication
}

// expectation is a publication on its way to a client.
type expectation struct {
	data  []byte
	began time.Time
}

// subscriptions is the state of one connection of an audited client.
type subscriptions struct {
	confirmed int      // number of subscriptions that the server has confirmed
	seqs      []uint64 // the connection's own offset in each of audit.histories
	degraded  bool

	askedMembers time.Time // when the client first requested the member list of its room
	hasMembers   bool
}

// signToken returns a token for the client's next connection.
func (a *audit) signToken() (string, error) {
	personal, grants := a.personal.Feed().Name, []string{">"}
	if a.population.plan.App != nil {
		grants = []string{personal, a.room.Feed().Name}
	}
	return auth.Mint(auth.MintOptions{
		Tenant:    scaleTenant,
		User:      strings.TrimPrefix(personal, appPersonalPrefix),
		Subscribe: grants,
		Secret:    a.population.secret,
		TTL:       24 * time.Hour,
	})
}

// beginSubscriptions returns the subscriptions of a new connection. Like an SDK, the connection
// recovers each channel with history from the client's position.
func (a *audit) beginSubscriptions(p *peer) (all []*clientv1.Subscribe) {
	seqs := make([]uint64, len(a.histories))
	for i, h := range a.histories {
		seqs[i], all = h.position.GetSeq(), append(all, &clientv1.Subscribe{Channel: historyChannel(p.channel, i), Since: h.position})
	}
	p.visit.subscriptions.seqs = seqs
	return append(all, &clientv1.Subscribe{Channel: a.room.Feed().Name, Presence: a.population.plan.App != nil})
}

// historyChannel returns the name of an element of audit.histories.
func historyChannel(personal string, index int) string {
	if index == 0 {
		return personal
	}
	return idleChannel(personal, index-1)
}

// findHistory is the inverse of historyChannel.
func (a *audit) findHistory(personal, channel string) (index int, found bool) {
	rest, found := strings.CutPrefix(channel, personal)
	if !found || rest == "" {
		return 0, found
	}
	number, err := strconv.Atoi(rest[1:])
	return number + 1, rest[0] == '.' && err == nil && number >= 0 && number+1 < len(a.histories)
}

// pickFeed returns the feed of one of the client's channels with history, all of which are equally likely.
func (r *roamer) pickFeed() *ledger.Feed {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	a := r.audit
	index := rand.IntN(len(a.histories))
	h := &a.histories[index]
	if h.account == nil {
		feed := a.population.ledger.AddFeed(ledger.Feed{Name: historyChannel(r.channel, index), Class: ledger.History})
		h.account = feed.Open(a.client)
		if h.position != nil {
			h.account.Subscribed()
		}
		if r.active == nil {
			h.account.Interrupted()
		}
	}
	return h.account.Feed()
}

func (a *audit) eachAccount(record func(*ledger.Account)) {
	for _, h := range a.histories {
		if h.account != nil {
			record(h.account)
		}
	}
	record(a.room)
}

// handleMessage records a message in hawser's protocol.
func (a *audit) handleMessage(p *peer, m *clientv1.ServerMessage) {
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Connected:
		a.session = body.Connected.Session
	case *clientv1.ServerMessage_Subscribed:
		a.handleSubscribed(p, body.Subscribed, m.Id != 0)
	case *clientv1.ServerMessage_Publication:
		a.handlePublication(p, body.Publication)
	case *clientv1.ServerMessage_Direct:
		p.loop.tally.received++
	case *clientv1.ServerMessage_Degraded:
		p.visit.subscriptions.degraded = body.Degraded.On
		if p.phase == ready {
			a.setDegraded(body.Degraded.On)
		}
	case *clientv1.ServerMessage_Presence:
		a.handleMembers(p)
	case *clientv1.ServerMessage_Join, *clientv1.ServerMessage_Leave:
		a.countPresenceEvent()
	}
}

// handleSubscribed processes the response to a subscription, or a pushed position.
func (a *audit) handleSubscribed(p *peer, s *clientv1.Subscribed, isResponse bool) {
	own := &p.visit.subscriptions
	if i, found := a.findHistory(p.channel, s.Channel); found {
		a.updatePosition(&a.histories[i], s, own.seqs[i])
		own.seqs[i] = s.Position.GetSeq()
	}
	switch {
	case !isResponse:
	case p.phase == ready:
		p.loop.tally.answered++
	default:
		own.confirmed++
		if own.confirmed == 2+a.population.plan.Channels {
			a.activate(p)
		}
	}
}

// updatePosition applies the position that a connection at the given offset has received.
func (a *audit) updatePosition(h *history, s *clientv1.Subscribed, from uint64) {
	// During a move, the old connection may already have delivered the publications up to the position.
	isKnown := h.position != nil && s.Position.GetIncarnation() == h.position.Incarnation &&
		from <= s.Position.GetSeq() && s.Position.GetSeq() <= h.position.Seq
	if isKnown {
		return
	}
	if h.position != nil && !s.Recovered {
		if h.account != nil {
			h.account.Gap()
		}
		a.population.count(func(c *scaleCounts) { c.Gaps++ })
	}
	h.position = s.Position
}

// activate makes a connection whose subscriptions are confirmed the client's current connection.
func (a *audit) activate(p *peer) {
	if p.visit.client.active != nil {
		a.room.Gap()
		a.room.Moved()
	} else {
		a.online = time.Now()
	}
	a.eachAccount((*ledger.Account).Subscribed)
	a.setDegraded(p.visit.subscriptions.degraded)
	p.phase = ready
	p.loop.recordJoined(p)
	if a.population.plan.App != nil {
		p.visit.subscriptions.askedMembers = time.Now()
		a.requestMembers(p)
	}
}

// handlePublication passes a publication to the ledger, unless the other connection of a move has delivered it.
func (a *audit) handlePublication(p *peer, m *clientv1.Publication) {
	p.loop.tally.received++
	own, active := &p.visit.subscriptions, p.visit.client.active
	switch i, hasHistory := a.findHistory(p.channel, m.Channel); {
	case m.Channel == a.room.Feed().Name:
		if active == p || active == nil {
			a.room.Received(m.Data)
		}
		if active == p && a.population.plan.App != nil {
			a.recordRoomDelay(m.Data)
		}
	case hasHistory:
		h, isNewOnConnection := &a.histories[i], m.Seq > own.seqs[i]
		own.seqs[i] = m.Seq
		if isNewOnConnection && m.Seq <= h.position.GetSeq() {
			return
		}
		h.position = &clientv1.Position{Incarnation: h.position.GetIncarnation(), Seq: m.Seq}
		if h.account == nil {
			a.population.ledger.Report("P1", "%s has received a publication from before its subscription", m.Channel)
			return
		}
		h.account.Received(m.Data)
		a.recordDelay(m.Data, active != nil)
	}
}

// expect records that the first attempt to publish on one of the client's channels with history began at the given time.
func (r *roamer) expect(data []byte, began time.Time) {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	r.audit.expected = append(r.audit.expected, expectation{data, began})
}

// recordDelay records the delay of a personal publication if the client has been connected all the time.
func (a *audit) recordDelay(data []byte, connected bool) {
	i := slices.IndexFunc(a.expected, func(e expectation) bool { return bytes.Equal(e.data, data) })
	if i < 0 {
		return
	}
	if began := a.expected[i].began; connected && a.online.Before(began) {
		a.population.count(func(c *scaleCounts) { c.Delays = append(c.Delays, time.Since(began)) })
	}
	a.expected = slices.Delete(a.expected, 0, i+1)
}

// setDegraded records the beginning or the end of a "degraded" notice.
func (a *audit) setDegraded(on bool) {
	a.room.Degraded(on)
	switch began := a.degraded; {
	case on && began.IsZero():
		a.degraded = time.Now()
		a.population.count(func(c *scaleCounts) { c.Degraded++ })
	case !on && !began.IsZero():
		a.degraded = time.Time{}
		a.population.count(func(c *scaleCounts) { c.LongestDegraded = max(c.LongestDegraded, time.Since(began)) })
	}
}

// recordCut counts an established connection to the given node that has ended. It does nothing if a is nil.
func (a *audit) recordCut(node netip.AddrPort, err error) {
	if a == nil {
		return
	}
	cut := cutGroup{Node: node, IsCentrifugo: a.isCentrifugo, Count: 1, FirstError: fmt.Sprint(err)}
	a.population.count(func(c *scaleCounts) { c.addCuts(cut) })
}

// recordInterruption records that the client's current connection has ended. It does nothing if a is nil.
func (a *audit) recordInterruption() {
	if a == nil {
		return
	}
	a.eachAccount((*ledger.Account).Interrupted)
	a.setDegraded(false)
}
