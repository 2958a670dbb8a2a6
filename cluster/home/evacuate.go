package home

import (
	"time"

	"hawser/proto/cause"
	"hawser/proto/support/backoff"
)

// Intervals of the loop that runs an Evacuation.
const (
	EvacuationStep = 200 * time.Millisecond
	SurveyEvery    = time.Second // SurveyEvery is also the timeout of a readiness check
)

// MoveDegraded is the reason given to clients that are asked to move away from a degraded
// node.
const MoveDegraded = "degraded"

const (
	// evacuateAfter is how long the Outlook must stay the same before clients are invited
	// to move. This gives a node time to recover if it was briefly paused or reconnects to
	// NATS slightly later than the other nodes.
	evacuateAfter = 3 * time.Second
	// rejectAfter is how long a degraded node waits before it rejects clients that are
	// moving from other nodes. It is shorter than evacuateAfter, because two nodes may
	// detect the same fault up to a second apart.
	rejectAfter = 1500 * time.Millisecond
	// searchFor is the duration of the search phase, during which all clients are invited
	// to move if no other node responds. Clients that are moving from other nodes are
	// rejected until searchMargin after the end of the phase.
	searchFor, searchMargin = 10 * time.Second, 4 * time.Second

	// After the search phase (see searchFor), a sample of the clients is invited to move in
	// each round. Rounds are aligned to the wall clock, so that nodes reject moving clients
	// at the same time even if they cannot reach each other.
	roundLength, roundInvite, roundReject = 10 * time.Second, time.Second, 4 * time.Second
	roundSample                           = 64

	// If a client closes its connection normally within followWithin of being invited to
	// move, it is assumed to have moved to another node.
	followWithin = 8 * time.Second
	// evidenceLasts is how long successful moves count as evidence that a healthy node
	// exists.
	evidenceLasts = 30 * time.Second
	// newcomerGrace is how long an SDK's connection is left open if it was established during the
	// evacuation. Its client may already have been disconnected once and may be unable to
	// reach any other node.
	newcomerGrace = time.Minute

	// Each step of an evacuation handles 1/stepsForAll of the connections or minStepBatch
	// connections, whichever is more.
	stepsForAll, minStepBatch = 12, 50

	// blindReleases is how many times backend NATS clients are disconnected when there is
	// no evidence of a healthy node. The second attempt is for clients that reconnected to
	// another node in the minority partition.
	blindReleases = 2
)

// inviteBackoff is the delay between two requests for the same client to move.
var inviteBackoff = backoff.Policy{First: 2 * time.Second, Max: 16 * time.Second}

// releaseBackoff is the delay between two attempts to disconnect the backend NATS clients.
var releaseBackoff = backoff.Policy{First: 4 * time.Second, Max: time.Minute}

// Evacuee is a client connection on a node that is being evacuated.
type Evacuee interface {
	Conn
	// Cause returns the reason why the connection ended. The "ended" result is false if the
	// connection is still open.
	Cause() (code cause.Code, ended bool)
	// UsesSDK reports whether the client is known to follow invitations. The connection must have a session.
	UsesSDK() bool
}

// Order pairs a connection with the destination that its client should move to.
type Order[C Evacuee] struct {
	Conn C
	To   Target
}

// Plan lists the actions that a node must take after a step of its Evacuation.
type Plan[C Evacuee] struct {
	Invite              []Order[C] // clients to ask to move; they may ignore the request
	Close               []Order[C] // connections to close with cause.Moved
	ReleaseApplications bool       // whether to disconnect backends from the embedded NATS server
}

// Evacuation moves clients from a node that cannot deliver messages to nodes that can.
//
// An isolated node cannot determine whether it is in a minority partition or the whole
// cluster has failed, so it uses its clients as probes. The node invites its clients to
// move, and it rejects clients that are moving from other nodes. If all nodes do the same,
// every move fails and the clients keep their existing connections.
//
// An SDK that has failed to move is disconnected only if there is evidence of a healthy
// node. There are two kinds of evidence: another node reports that it is ready, or many of
// the invited clients have left. All other clients are disconnected in waves; see release.go.
//
// The zero value is ready to use. An Evacuation is not safe for concurrent use.
type Evacuation[C Evacuee] struct {
	began   time.Time // when the node stopped delivering messages; zero while it is healthy
	outlook Outlook
	since   time.Time // when the Outlook (whether a healthier node exists) last changed
	active  bool      // whether the node has started to ask clients to move

	clients     map[C]*evacuee
	returned    map[string]bool // sessions whose clients tried to move but reconnected to this node
	batch, turn int
	round       time.Time // start of the last round in which a sample of clients was asked to move
	// Numbers of clients that were asked to move and that left; reset when a round starts or "evidence" is updated.
	invited, left int
	evidence      time.Time // when departing clients last proved that a healthy node exists

	waves waves

	releases     int
	nextRelease  time.Time
	releasePause time.Duration
}

// evacuee holds the evacuation state of one client.
type evacuee struct {
	session     string
	closeAfter  time.Time
	invitations int
	last, next  time.Time // when the client was last asked to move, and when to ask it again
	counted     bool      // the client is included in Evacuation.invited
	isClosed    bool      // a Plan has closed the connection
}

// Step advances the evacuation. faultAt is the estimated start of the fault, or zero if the node is to keep
// its clients. Step calls the conns function only while clients are being invited to move or closed.
func (e *Evacuation[C]) Step(now, faultAt time.Time, s Survey, conns func() []C) (p Plan[C]) {
	if faultAt.IsZero() {
		*e = Evacuation[C]{}
		return p
	}
	if e.began.IsZero() {
		e.began, e.since = now, now
	}
	if s.Outlook != e.outlook {
		// The first survey of the other nodes takes up to SurveyEvery. Treat its result as
		// if it had been known when the fault began.
		if e.outlook != NoBetterNode || now.Sub(e.began) > 2*SurveyEvery {
			e.since = now
		}
		if e.outlook == Unreachable && s.Outlook == BetterNode {
			e.since = limitPostponement(e.since, faultAt)
		}
		e.outlook = s.Outlook
	}
	e.waves.observe(now, s)
	if e.outlook == NoBetterNode || now.Sub(e.since) < evacuateAfter {
		return p
	}
	e.countDepartures(now)
	proven := e.isProven(now)
	round := now.Truncate(roundLength)
	switch phase := now.Sub(round); {
	case proven || now.Sub(e.since) < evacuateAfter+searchFor:
		p = e.planAll(now, s, conns(), proven)
	case !round.Equal(e.round) && phase >= roundInvite && phase < 2*roundInvite:
		e.round = round
		p = e.planSample(now, s, conns())
	}
	p.Close = append(p.Close, e.planWave(now, faultAt, s, conns)...)
	p.ReleaseApplications = e.releaseDue(now, s, proven)
	e.active = true
	return p
}

// isProven reports whether there is evidence of a healthy node.
func (e *Evacuation[C]) isProven(now time.Time) bool {
	return e.outlook == BetterNode || !e.evidence.IsZero() && now.Sub(e.evidence) < evidenceLasts
}

// Active reports whether the node is currently moving its clients away.
func (e *Evacuation[C]) Active() bool { return e.active && e.outlook != NoBetterNode }

// RejectsResume reports whether the node must reject an attempt to resume a session because
// the client may be moving from another degraded node. issuedHere is true if this node
// issued the resume token. The "connected" parameter is true if the session has a
// connection to this node.
func (e *Evacuation[C]) RejectsResume(now time.Time, session string, issuedHere, connected bool) bool {
	isReturning := issuedHere && !connected
	if e.outlook == NoBetterNode || now.Sub(e.began) < rejectAfter || isReturning {
		return false
	}
	if connected && e.returned != nil {
		e.returned[session] = true
	}
	return e.outlook == BetterNode || !e.evidence.IsZero() || now.Sub(e.since) < evacuateAfter+searchFor+searchMargin ||
		now.Sub(now.Truncate(roundLength)) < roundReject
}

// countDepartures removes the connections that have ended and counts the clients that
// probably moved. Users disconnect all the time, so departures are evidence of a healthy
// node only if a large share of the invited clients has left.
func (e *Evacuation[C]) countDepartures(now time.Time) {
	for c, state := range e.clients {
		code, ended := c.Cause()
		if !ended {
			continue
		}
		if code == cause.ClientClosed && state.counted && !state.isClosed && now.Sub(state.last) < followWithin {
			e.left++
		}
		delete(e.clients, c)
		delete(e.returned, state.session)
	}
	halfLeft := e.left > 0 && 2*e.left >= e.invited
	severalLeft := e.left >= 3 && 4*e.left >= e.invited
	if halfLeft || severalLeft {
		e.evidence = now
		e.resetCounts()
	}
}

func (e *Evacuation[C]) resetCounts() {
	e.invited, e.left = 0, 0
	for _, state := range e.clients {
		state.counted = false
	}
}

// planAll selects the next batch of clients to evacuate. For each client, it decides
// whether to send a move request or close the connection.
func (e *Evacuation[C]) planAll(now time.Time, s Survey, conns []C, proven bool) (p Plan[C]) {
	e.batch = max(e.batch, minStepBatch, len(conns)/stepsForAll)
	var again []C // clients that have already been asked to move are handled last
	for _, c := range conns {
		switch state := e.evacueeFor(now, c); {
		case state == nil || state.isClosed || !c.CanMove() || now.Before(state.next):
		case state.invitations > 0:
			again = append(again, c)
		case len(p.Invite) < e.batch:
			p.Invite = append(p.Invite, e.invite(now, s, c, state))
		}
	}
	for _, c := range again[:min(len(again), e.batch-len(p.Invite))] {
		state := e.clients[c]
		// After two invitations, a client has tried both another node's URL and its own
		// configured URL.
		hasFailedToMove := c.UsesSDK() && state.invitations >= 2 && !e.returned[state.session]
		if proven && hasFailedToMove && !now.Before(state.closeAfter) {
			p.Close = append(p.Close, e.close(s, c))
		} else {
			p.Invite = append(p.Invite, e.invite(now, s, c, state))
		}
	}
	return p
}

// planSample asks a small sample of clients to move, choosing different clients in each
// round.
func (e *Evacuation[C]) planSample(now time.Time, s Survey, conns []C) (p Plan[C]) {
	e.resetCounts()
	first := e.turn
	for i := range min(len(conns), roundSample) {
		c := conns[(first+i)%len(conns)]
		if state := e.evacueeFor(now, c); state != nil && c.CanMove() {
			p.Invite = append(p.Invite, e.invite(now, s, c, state))
		}
	}
	e.turn = first + roundSample + 1
	return p
}

// evacueeFor returns the evacuation state of a client, or nil if the client's connection
// does not have a session.
func (e *Evacuation[C]) evacueeFor(now time.Time, c C) *evacuee {
	if state := e.clients[c]; state != nil {
		return state
	}
	_, session, _, ok := c.Session()
	if !ok {
		return nil
	}
	if e.clients == nil {
		e.clients, e.returned = make(map[C]*evacuee), make(map[string]bool)
	}
	state := &evacuee{session: session}
	if e.active {
		state.closeAfter = now.Add(newcomerGrace)
	}
	e.clients[c] = state
	return state
}

// invite records that a client is being asked to move and returns the corresponding Order.
// Some clients can reach only their configured URL, and others only the URL of another
// node. Successive requests therefore alternate between the two URLs.
func (e *Evacuation[C]) invite(now time.Time, s Survey, c C, state *evacuee) Order[C] {
	order := Order[C]{Conn: c}
	if state.invitations%2 == 0 {
		order.To = e.nextTarget(s)
	}
	if !state.counted {
		state.counted = true
		e.invited++
	}
	state.last, state.next = now, now.Add(inviteBackoff.Delay(state.invitations))
	state.invitations++
	return order
}

// close records that a client is being disconnected and returns the corresponding Order.
func (e *Evacuation[C]) close(s Survey, c C) Order[C] {
	e.clients[c].isClosed = true
	return Order[C]{c, e.nextTarget(s)}
}

func (e *Evacuation[C]) nextTarget(s Survey) Target {
	e.turn++
	return s.Targets[e.turn%len(s.Targets)]
}

// releaseDue reports whether backend NATS clients should be disconnected now. Unlike a
// WebSocket client, a NATS client cannot try another server while it stays connected.
func (e *Evacuation[C]) releaseDue(now time.Time, s Survey, proven bool) bool {
	mayTryBlindly := s.Partitioned && e.releases < blindReleases
	isJustified := proven || mayTryBlindly
	if now.Before(e.nextRelease) || !isJustified {
		return false
	}
	e.releases++
	e.releasePause = releaseBackoff.Next(e.releasePause)
	e.nextRelease = now.Add(e.releasePause)
	return true
}
