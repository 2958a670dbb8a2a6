package actors

import (
	"cmp"
	"math"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// Answers on the way from session.Open to session.Opened. The session does not
// see them: the empty Event only lets them into the mailbox.
type (
	// located answers Fence.Knows: whether the node that issued a resume token
	// still knows the session.
	located struct {
		session.Event
		open  session.Open
		state ports.ResumeState
		known bool
	}
	// accounted answers Journal.Open.
	accounted struct {
		session.Event
		id      uint32 // command that asked
		expires time.Time
		epoch   uint64 // of session.Open
		resumed bool
		from    string // of resumed: the node that issued its token; "" when unknown
		err     error
	}
)

// authenticate verifies the token of a client, and then asks the application where the
// configuration wants it. That may know a client without a token, as by its cookie.
func (c *Conn) authenticate(e session.Authenticate) {
	s := c.system
	done := func(id ports.Identity, err error) {
		c.send(session.Verified{ID: e.ID, Refresh: e.Refresh, Identity: id, Err: err, Now: s.clock.Now()})
	}
	if !s.config.ConnectByApp {
		s.authenticator.Verify(c.tenant, e.Token, done)
		return
	}
	login := ports.Login{Tenant: c.tenant, Handshake: c.session.Handshake(), ClientName: e.ClientName, ClientVersion: e.ClientVersion, Trace: e.Trace, Refresh: e.Refresh}
	switch {
	case e.Token == "" && e.Refresh:
		done(ports.Identity{}, errNothingNew)
		return
	case e.Token == "":
		s.requestApproval(login, "", func(id ports.Identity, epoch uint64, err error) {
			c.send(loggedIn{session.Verified{ID: e.ID, Identity: id, Epoch: epoch, Err: err, Now: s.clock.Now()}, login})
		})
		return
	}
	sessionID := c.sessionID
	s.authenticator.Verify(c.tenant, e.Token, func(id ports.Identity, err error) {
		if err != nil {
			done(id, err)
			return
		}
		login.Identity = id
		s.requestApproval(login, sessionID, func(id ports.Identity, epoch uint64, err error) {
			c.send(session.Verified{ID: e.ID, Refresh: e.Refresh, Identity: id, Epoch: epoch, Err: err, Now: s.clock.Now()})
		})
	})
}

// open gives the connection its session: that of a good resume token of the same
// tenant and user, or a new one. A stale token is good while the session is known,
// if not here then on the node that issued it, which is asked: located follows.
func (c *Conn) open(e session.Open) {
	s := c.system
	c.user = e.User
	if s.directory.isBlocked(c.tenant, c.user, s.clock.Now()) {
		c.send(session.Disconnect{Code: cause.Forbidden})
		return
	}
	state := c.readToken(e.ResumeToken)
	if c.rejectResume(state) {
		return
	}
	if state.Stale && state.Ask && s.fence != nil && !s.Knows(c.tenant, state.Session) {
		s.fence.Knows(state.Node, c.tenant, state.Session, !state.MustConfirm, func(known bool) { c.send(located{open: e, state: state, known: known}) })
		return
	}
	c.record(e, state)
}

// readToken returns what a resume token says, or nothing if it is not for this
// tenant and user.
func (c *Conn) readToken(token string) ports.ResumeState {
	if token == "" {
		return ports.ResumeState{}
	}
	state, err := c.system.resumer.Open(token)
	if err != nil || state.Tenant != c.tenant || state.User != c.user {
		return ports.ResumeState{}
	}
	return state
}

// record reserves the session of state, or makes one if state is empty or no good
// any more, and has the journal accept the connection: accounted follows.
func (c *Conn) record(e session.Open, state ports.ResumeState) {
	s := c.system
	c.since = s.clock.Now().UnixMilli()
	resumed := false
	if state.Session != "" {
		c.sessionID, c.generation = state.Session, state.Generation+1
		c.since = max(c.since, state.Issued.UnixMilli()+1)
		resumed = s.directory.reserve(c, state.Stale)
	}
	if !resumed {
		c.sessionID, c.generation, state.Node = s.mint(c.tenant), 1, ""
	}
	if c.needsLogin() {
		e.Epoch = cmp.Or(e.Epoch, s.logins.invalidations.epoch())
		c.send(session.Reserved{Open: e, Session: c.sessionID, ResumeToken: c.issueResumeToken(), Resumed: resumed, From: state.Node, ExpiresIn: c.expiresIn(e.Expires)})
		return
	}
	c.register(e, resumed, state.Node)
}

// register has the journal accept a connection whose session is reserved. from is the node
// that issued its resume token.
func (c *Conn) register(e session.Open, resumed bool, from string) {
	s := c.system
	c.traceOpen(e, resumed)
	c.setExpiry(e.Expires)
	answer := accounted{id: e.ID, expires: e.Expires, epoch: e.Epoch, resumed: resumed, from: from}
	if s.journal == nil {
		c.send(answer)
		return
	}
	c.account = s.journal.Open(ports.Opening{Speaker: c.speaker(), Claims: s.private.claims(c), Remote: e.Remote, ClientName: e.ClientName, ClientVersion: e.ClientVersion, Trace: e.Trace,
		Resumed: resumed, From: from}, func(err error) {
		answered := answer
		answered.err = err
		c.send(answered)
	})
}

// located goes on where another node had to be asked.
func (c *Conn) located(e located) {
	if c.session.IsOpening() { // else the connection was closed meanwhile
		e.state.Stale = !e.known
		c.record(e.open, e.state)
	}
}

// accounted takes the session over, from the connection that has it here and from
// those that may have it on other nodes: only now, since a client must not lose
// a connection that works to one that is refused.
func (c *Conn) accounted(e accounted) {
	if !c.session.IsOpening() {
		return // closed meanwhile
	}
	if e.err != nil {
		c.step(session.Opened{ID: e.id, Err: e.err})
		return
	}
	s := c.system
	older, holder, refused := s.directory.claim(c, s.config.Node)
	if refused != 0 {
		c.step(session.Disconnect{Code: refused})
		return
	}
	if older != nil {
		older.send(session.Fenced{})
	}
	if s.directory.isBlocked(c.tenant, c.user, s.clock.Now()) { // since open: a block that comes later finds c
		c.step(session.Disconnect{Code: cause.Forbidden})
		return
	}
	if c.isApprovalOutdated(e.epoch) { // a later change finds c; the client reconnects and is checked again
		c.step(session.Opened{ID: e.id, Err: errApprovalOutdated})
		return
	}
	s.takeOver(c, e.from)
	if holder != e.from {
		s.takeOver(c, holder)
	}
	c.enterPresence("", nil)
	c.step(session.Opened{ID: e.id, Session: c.sessionID, ResumeToken: c.issueResumeToken(), Resumed: e.resumed, ExpiresIn: c.expiresIn(e.expires)})
}

func (c *Conn) issueResumeToken() string {
	return c.system.resumer.Issue(ports.ResumeState{Session: c.sessionID, Tenant: c.tenant, User: c.user,
		Generation: c.generation, Node: c.system.config.Node, Issued: time.UnixMilli(c.since)})
}

// expiresIn returns the time that is left until t, or 0 if t is zero.
func (c *Conn) expiresIn(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(t.Sub(c.system.clock.Now()), time.Millisecond)
}

// speaker is what c speaks for, to its actor.
func (c *Conn) speaker() ports.Speaker {
	return ports.Speaker{Tenant: c.tenant, Session: c.sessionID, User: c.user, Generation: c.generation}
}

// wakeAt makes the sweep send expired from t on, or never if t is zero.
func (c *Conn) wakeAt(t time.Time) {
	if t.IsZero() {
		c.expires.Store(0)
		return
	}
	now := c.system.clock.Now()
	at := math.Ceil(now.Sub(c.system.start).Seconds() + t.Sub(now).Seconds())
	c.expires.Store(uint32(min(max(at, 1), math.MaxUint32))) // some issuers say year 9999
}
