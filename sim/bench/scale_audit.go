package bench

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/edge/auth"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/sim/testbed/ledger"
)

// audit records what one client of the scale benchmark receives. It outlives the client's connections.
type audit struct {
	// Immutable.
	population     *population
	personal, room *ledger.Account
	isCentrifugo   bool // the client uses the Centrifugo protocol

	// Guarded by loop.mu.
	session  string
	position *clientv1.Position // in the personal channel; nil before the first subscription
	online   time.Time          // when the client last connected, not counting moves
	degraded time.Time          // when the current "degraded" notice began; zero if there is none
	expected []expectation      // the personal publications that have begun but not arrived
}

// expectation is a publication on its way to a client.
type expectation struct {
	data  []byte
	began time.Time
}

// subscriptions is the state of one connection of an audited client.
type subscriptions struct {
	confirmed int    // number of subscriptions that the server has confirmed
	seq       uint64 // the connection's own offset in the personal channel
	degraded  bool

	askedMembers time.Time // when the client first requested the member list of its room
	hasMembers   bool
}

// audited implements hawser's protobuf protocol for clients that have an audit. Like an SDK, they recover
// their personal channel from its position. For Centrifugo clients, it delegates to scale_centrifugo.go.
type audited struct{}

var _ dialect = audited{}

func (audited) subprotocol() string { return codec.Proto.Subprotocol() }

func (audited) encodeSubscribe(_ uint32, channel string) []byte {
	return appendSubscribe(nil, &clientv1.Subscribe{Channel: channel})
}

func (audited) appendPublish(b []byte, channel string, data []byte) []byte {
	publish := &clientv1.Publish{Channel: channel, Data: data}
	return codec.AppendClient(b, codec.Proto, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Publish{Publish: publish}})
}

func (audited) encodeHello(p *peer) []byte {
	a := p.visit.client.audit
	isApp, grants := a.population.plan.App != nil, []string{">"}
	if isApp {
		grants = []string{p.channel, a.room.Feed().Name}
	}
	token, err := auth.Mint(auth.MintOptions{
		Tenant:    scaleTenant,
		User:      strings.TrimPrefix(p.channel, appPersonalPrefix),
		Subscribe: grants,
		Secret:    a.population.secret,
		TTL:       24 * time.Hour,
	})
	if err != nil {
		p.loop.fail(p, fmt.Errorf("sign a token: %w", err))
		return nil
	}
	p.visit.subscriptions.seq = a.position.GetSeq()
	if a.isCentrifugo {
		return a.encodeCentrifugoHello(p, token)
	}
	connect := &clientv1.Connect{Token: token, ResumeToken: p.visit.resumeToken(), ClientName: "hawser-bench"}
	b := codec.AppendClient(nil, codec.Proto, &clientv1.ClientMessage{Id: 1, Body: &clientv1.ClientMessage_Connect{Connect: connect}})
	b = appendSubscribe(b, &clientv1.Subscribe{Channel: p.channel, Since: a.position})
	b = appendSubscribe(b, &clientv1.Subscribe{Channel: a.room.Feed().Name, Presence: isApp})
	for i := range a.population.plan.Channels {
		b = appendSubscribe(b, &clientv1.Subscribe{Channel: p.channel + "." + strconv.Itoa(i)})
	}
	return b
}

func (audited) handleMessage(p *peer, payload []byte) error {
	a := p.visit.client.audit
	if a.isCentrifugo {
		return forEachCentrifugoReply(p, payload, a.handleCentrifugoReply)
	}
	messages, err := codec.DecodeServer(codec.Proto, payload)
	if err != nil {
		return err
	}
	for _, m := range messages {
		p.visit.handleMessage(m)
		switch body := m.Body.(type) {
		case *clientv1.ServerMessage_Connected:
			p.phase, a.session = joining, body.Connected.Session
		case *clientv1.ServerMessage_Subscribed:
			a.handleSubscribed(p, body.Subscribed, m.Id != 0)
		case *clientv1.ServerMessage_Publication:
			a.handlePublication(p, body.Publication)
		case *clientv1.ServerMessage_Direct:
			p.loop.tally.received++
		case *clientv1.ServerMessage_Degraded:
			if p.visit.subscriptions.degraded = body.Degraded.On; p.phase == ready {
				a.setDegraded(body.Degraded.On)
			}
		case *clientv1.ServerMessage_Presence:
			a.handleMembers(p)
		case *clientv1.ServerMessage_Join, *clientv1.ServerMessage_Leave:
			a.countPresenceEvent()
		case *clientv1.ServerMessage_Error:
			if m.Id == memberListID {
				a.retryMembers(p)
				continue
			}
			return fmt.Errorf("rejected by the server: %d %s", body.Error.Code, body.Error.Message)
		case *clientv1.ServerMessage_Unsubscribed:
			return fmt.Errorf("unsubscribed by the server: %s", body.Unsubscribed.GetError().GetMessage())
		}
	}
	return nil
}

// handleSubscribed processes the response to a subscription, or a pushed position.
func (a *audit) handleSubscribed(p *peer, s *clientv1.Subscribed, isResponse bool) {
	own := &p.visit.subscriptions
	if s.Channel == p.channel {
		a.updatePosition(s, own.seq)
		own.seq = s.Position.GetSeq()
	}
	switch {
	case !isResponse:
	case p.phase == ready:
		p.loop.tally.answered++
	default:
		if own.confirmed++; own.confirmed == 2+a.population.plan.Channels {
			a.activate(p)
		}
	}
}

// updatePosition applies the position of the personal channel that a connection at the given offset has received.
func (a *audit) updatePosition(s *clientv1.Subscribed, from uint64) {
	// During a move, the old connection may already have delivered the publications up to the position.
	isKnown := a.position != nil && s.Position.GetIncarnation() == a.position.Incarnation &&
		from <= s.Position.GetSeq() && s.Position.GetSeq() <= a.position.Seq
	if isKnown {
		return
	}
	if a.position != nil && !s.Recovered {
		a.personal.Gap()
		a.population.count(func(c *scaleCounts) { c.Gaps++ })
	}
	a.position = s.Position
}

// activate makes a connection whose subscriptions are confirmed the client's current connection.
func (a *audit) activate(p *peer) {
	if p.visit.client.active != nil {
		a.room.Moved()
	} else {
		a.online = time.Now()
	}
	a.personal.Subscribed()
	a.room.Subscribed()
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
	switch m.Channel {
	case a.room.Feed().Name:
		if active == p || active == nil {
			a.room.Received(m.Data)
		}
		if active == p && a.population.plan.App != nil {
			a.recordRoomDelay(m.Data)
		}
	case p.channel:
		isNewOnConnection := m.Seq > own.seq
		if own.seq = m.Seq; isNewOnConnection && m.Seq <= a.position.GetSeq() {
			return
		}
		a.position = &clientv1.Position{Incarnation: a.position.GetIncarnation(), Seq: m.Seq}
		a.personal.Received(m.Data)
		a.recordDelay(m.Data, active != nil)
	}
}

// expect records that the first attempt to publish on the client's personal channel begins now.
func (r *roamer) expect(data []byte) {
	r.loop.mu.Lock()
	defer r.loop.mu.Unlock()
	r.audit.expected = append(r.audit.expected, expectation{data, time.Now()})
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
	a.personal.Interrupted()
	a.room.Interrupted()
	a.setDegraded(false)
}
