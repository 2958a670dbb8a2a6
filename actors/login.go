package actors

import (
	"cmp"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
)

// These events carry intermediate results while a session is opening, between session.Open
// and session.Opened. They are never passed to the session. They embed a nil Event only so
// that the mailbox accepts them.
type (
	// sessionChecked is the result of Fence.CheckSession. It reports whether the node that
	// issued a resume token still has a record of the session.
	sessionChecked struct {
		session.Event
		open  session.Open
		state ports.ResumeState
		known bool
	}
	// journalOpened is the result of Journal.Open.
	journalOpened struct {
		session.Event
		id      uint32 // id of the client's command
		expires time.Time
		issued  time.Time // copied from session.Open
		epoch   uint64    // copied from session.Open
		resumed bool
		from    string // for a resumed session, the node that issued the resume token; empty if unknown
		// superseded is the resume token of a client that did not resume its session.
		superseded string
		// These fields are copied from session.Open.
		greeting      *session.RawGreeting
		credential    session.Credential
		tokenChannels []string

		err error
	}
)

// authenticate verifies the client's token and then calls the connect hook, if one is
// configured. The hook may accept a client that sent no token, for example by checking a
// cookie.
func (c *Conn) authenticate(e session.Authenticate) {
	if c.rejectTenant() {
		return
	}
	s := c.system
	changes, ok := s.logins.gate.enter(c, e)
	if !ok || c.useApproval(e) {
		return
	}
	done := func(id ports.Identity, err error) {
		c.finishLogin(e, changes, session.Verified{Identity: id, Err: err}, nil)
	}
	intro := c.introduce(e)
	if header := c.credentialHeader(e); header != "" && !intro.Identifies {
		c.authenticateByCredential(e, changes, c.newLoginRequest(e, intro), header)
		return
	}
	if intro.Identifies || intro.Renews {
		c.authenticateByProxy(e, changes, intro)
		return
	}
	hook := s.connectHookOf(c.tenant, c.rawPath())
	if hook == ports.ConnectHookOff && !s.isFiltered(ports.FilterConnect, "") {
		c.verify(e.Token, done)
		return
	}
	login := c.newLoginRequest(e, intro)
	identify := func() {
		s.requestApproval(login, "", func(id ports.Identity, epoch uint64, err error) {
			c.finishLogin(e, changes, session.Verified{Identity: id, Epoch: epoch, Err: err}, &login)
		})
	}
	switch {
	case e.Token == "" && e.Refresh:
		done(ports.Identity{}, errRefreshNeedsToken)
		return
	case e.Token == "" && hook == ports.ConnectHookIdentifies:
		identify()
		return
	}
	sessionID := c.sessionID
	c.verify(e.Token, func(id ports.Identity, err error) {
		if err != nil {
			done(id, err)
			return
		}
		login.Identity, login.Verified = id, true
		if e.Token == "" {
			identify()
			return
		}
		s.requestApproval(login, sessionID, func(id ports.Identity, epoch uint64, err error) {
			id.SignIn, id.Issued = login.Identity.SignIn, login.Identity.Issued
			c.finishLogin(e, changes, session.Verified{Identity: id, Epoch: epoch, Err: err}, nil)
		})
	})
}

func (c *Conn) newLoginRequest(e session.Authenticate, intro ports.Introduction) ports.LoginRequest {
	return ports.LoginRequest{Tenant: c.tenant, Handshake: c.markRaw(c.session.Handshake()), Greeting: intro.Greeting,
		ClientName: e.ClientName, ClientVersion: e.ClientVersion, Trace: e.Trace, Refresh: e.Refresh}
}

// finishLogin sends the result of authenticate to c's actor, unless the settings have changed since the
// login began. The tokenless argument is the hook request for a client without a token, or nil.
func (c *Conn) finishLogin(e session.Authenticate, changes uint64, v session.Verified, tokenless *ports.LoginRequest) {
	s := c.system
	v.ID, v.Refresh, v.Now, v.ByRPC = e.ID, e.Refresh, s.clock.Now(), s.AuthenticatesByRPC()
	switch {
	case s.logins.gate.changes.Load() != changes:
		c.send(repeatLogin{login: e})
	case tokenless != nil:
		c.send(loggedIn{v, *tokenless})
	default:
		c.send(v)
	}
}

// openSession assigns a session to the connection. If the resume token is valid for this
// tenant and user, the session identified by the token is resumed. Otherwise, a new session
// is created.
//
// A token older than the resume window is valid only if this node or the issuing node still
// has a record of the session. If the issuing node must be queried, its response arrives as
// a sessionChecked event.
func (c *Conn) openSession(e session.Open) {
	s := c.system
	c.user = e.User
	if s.directory.isBlocked(c.tenant, c.user, s.clock.Now()) {
		c.send(session.Disconnect{Code: cause.Forbidden})
		return
	}
	state, isEnded := c.parseResumeToken(e)
	if isEnded {
		c.send(session.Disconnect{Code: cause.Kicked})
		return
	}
	if c.rejectResume(state) {
		return
	}
	if state.Stale && state.CheckIssuer && s.fence != nil && !s.HasRecentSession(c.tenant, state.Session) {
		s.fence.CheckSession(state.Node, c.tenant, state.Session, !state.MustConfirm, func(known bool) {
			c.send(sessionChecked{open: e, state: state, known: known})
		})
		return
	}
	c.assignSession(e, state)
}

// parseResumeToken returns the contents of a resume token. It returns the zero value if the
// token is invalid or belongs to another tenant or user.
//
// isEnded is true if the client has missed the end of its session, and the backend has not approved
// it since. A new session would then undo the user's logout.
func (c *Conn) parseResumeToken(e session.Open) (state ports.ResumeState, isEnded bool) {
	if e.ResumeToken == "" {
		return ports.ResumeState{}, false
	}
	state, err := c.system.resumer.Open(e.ResumeToken)
	if ended, ok := errors.AsType[*ports.EndedError](err); ok {
		hasEarlierToken := !e.Issued.IsZero() && !e.Issued.After(ended.At)
		return ports.ResumeState{}, hasEarlierToken && ended.Tenant == c.tenant && ended.User == c.user
	}
	if err != nil || state.Tenant != c.tenant || state.User != c.user {
		return ports.ResumeState{}, false
	}
	return state, false
}

// assignSession reserves the session that the "state" argument identifies. If that argument
// is empty or no longer valid, assignSession creates a new session instead. It then records
// the connection in the journal, unless the client must first log in by RPC.
func (c *Conn) assignSession(e session.Open, state ports.ResumeState) {
	s := c.system
	c.since = s.clock.Now().UnixMilli()
	resumed := false
	if state.Session != "" {
		c.sessionID, c.generation = state.Session, state.Generation+1
		c.since = max(c.since, state.Issued.UnixMilli()+1)
		resumed = s.directory.reserve(c, state.Stale)
	}
	if !resumed {
		c.sessionID, c.generation, state.Node = e.SessionID, 1, ""
		if c.sessionID == "" {
			c.sessionID = s.newSessionID(c.tenant)
		}
	}
	if c.needsLogin(e) {
		e.Epoch = cmp.Or(e.Epoch, s.logins.invalidations.epoch())
		c.send(session.Reserved{
			Open:        e,
			Session:     c.sessionID,
			ResumeToken: c.issueResumeToken(),
			Resumed:     resumed,
			From:        state.Node,
			ExpiresIn:   c.expiresIn(e.Expires),
		})
		return
	}
	c.register(e, resumed, state.Node)
}

// register records c in the journal once c has been assigned a session. The result arrives
// as a journalOpened event. The "from" argument identifies the node that issued the resume
// token.
func (c *Conn) register(e session.Open, resumed bool, from string) {
	s := c.system
	if err := c.admitConnection(resumed); err != nil { // before the journal, which all tenants share
		c.send(journalOpened{id: e.ID, err: err})
		return
	}
	c.traceOpen(e, resumed)
	c.setExpiry(e.Expires)
	c.setIssued(e.Issued)
	result := journalOpened{
		id:            e.ID,
		expires:       e.Expires,
		issued:        e.Issued,
		epoch:         e.Epoch,
		resumed:       resumed,
		from:          from,
		greeting:      e.Greeting,
		credential:    e.Credential,
		tokenChannels: e.TokenChannels,
	}
	if !resumed {
		result.superseded = e.ResumeToken
	}
	if s.journal == nil {
		c.send(result)
		return
	}
	c.journalHandle = s.journal.Open(ports.OpenRecord{
		SessionRef:    c.sessionRef(),
		Claims:        s.private.claims(c),
		Remote:        e.Remote,
		ClientName:    e.ClientName,
		ClientVersion: e.ClientVersion,
		Trace:         e.Trace,
		Resumed:       resumed,
		From:          from,
		Protocol:      c.dialectName(),
		AcceptedAt:    c.session.Handshake().AcceptedAt,
	}, func(err error) {
		completed := result
		completed.err = err
		c.send(completed)
	})
}

// handleSessionChecked continues opening the session after the node that issued the resume
// token has responded.
func (c *Conn) handleSessionChecked(e sessionChecked) {
	if c.session.IsOpening() { // false if the connection has closed in the meantime
		e.state.Stale = !e.known
		c.assignSession(e.open, e.state)
	}
}

// handleJournalOpened takes over the session from any older connection, on any node. The
// takeover happens only after the journal has accepted the new connection. Otherwise, a
// client could lose a working connection and then have its new connection rejected.
func (c *Conn) handleJournalOpened(e journalOpened) {
	if !c.session.IsOpening() {
		return // the connection has closed in the meantime
	}
	if e.err != nil {
		c.step(session.Opened{ID: e.id, Err: e.err})
		return
	}
	if c.rejectTenant() { // check again; if the tenant is suspended later, CloseTenants finds c in its shard
		return
	}
	s := c.system
	older, holder, refused := s.directory.claim(c, s.config.Node)
	if refused != 0 {
		c.step(session.Disconnect{Code: refused})
		return
	}
	if older != nil {
		older.shard.send(markSuccessor{older, c})
		older.send(session.Fenced{})
	}
	if s.directory.isBlocked(c.tenant, c.user, s.clock.Now()) {
		// Check again; if the user is blocked later, Block finds c in the directory.
		c.step(session.Disconnect{Code: cause.Forbidden})
		return
	}
	if s.checkRevocation(c.tenant, c.user, e.issued) != nil {
		// Check again; after a later revocation, CloseUser finds c in the directory.
		c.step(session.Disconnect{Code: cause.TokenExpired})
		return
	}
	if c.isApprovalOutdated(e.epoch) {
		// The client must reconnect for a new approval; any later permission change finds c in the directory.
		c.step(session.Opened{ID: e.id, Err: errApprovalOutdated})
		return
	}
	s.announceTakeover(c, e.from)
	if holder != e.from {
		s.announceTakeover(c, holder)
	}
	s.reportSuperseded(c, e.superseded)
	c.enterPresence("", nil, nil)
	c.dropWithdrawnChannels(e.tokenChannels, e.credential) // a later withdrawal finds c in the directory
	c.announceChannels()
	if c.queueGreeting(e.greeting) {
		defer c.flush() // a client that has the greeting must be able to receive direct messages
	}
	c.step(session.Opened{
		ID:          e.id,
		Session:     c.sessionID,
		ResumeToken: c.issueResumeToken(),
		Resumed:     e.resumed,
		ExpiresIn:   c.expiresIn(e.expires),
		Follows:     e.resumed && c.notePredecessors(e.from, holder),
	})
}

func (c *Conn) issueResumeToken() string {
	return c.system.resumer.Issue(ports.ResumeState{Session: c.sessionID, Tenant: c.tenant, User: c.user,
		Generation: c.generation, Node: c.system.config.Node, Issued: time.UnixMilli(c.since)})
}

// expiresIn returns the time remaining until t, or 0 if t is zero.
func (c *Conn) expiresIn(t time.Time) time.Duration {
	if t.IsZero() {
		return 0
	}
	return max(t.Sub(c.system.clock.Now()), time.Millisecond)
}

// sessionRef returns the connection's identity. The caller must be the connection's actor
// or hold directory.mu.
func (c *Conn) sessionRef() ports.SessionRef {
	return ports.SessionRef{Tenant: c.tenant, Session: c.sessionID, User: c.user, Generation: c.generation}
}

// scheduleExpiry arranges for the timeout sweep to send an "expired" event once t has
// passed. A zero t cancels the event.
func (c *Conn) scheduleExpiry(t time.Time) {
	if t.IsZero() {
		c.expires.Store(0)
		return
	}
	c.expires.Store(c.system.secondOf(t))
}

// secondOf returns the first second since System.start at which t has passed. The result is never 0.
func (s *System) secondOf(t time.Time) uint32 {
	now := s.clock.Now()
	at := math.Ceil(now.Sub(s.start).Seconds() + t.Sub(now).Seconds())
	// Clamped, because some token issuers set the expiry to the year 9999.
	return uint32(min(max(at, 1), math.MaxUint32))
}

// restoreJournalEntry asks the actor to record its connection in the journal again. The
// session never sees this event.
type restoreJournalEntry struct{ session.Event }

// RestoreJournal records all open connections in the Journal again. Call it after other
// nodes have marked this node's connections as lost. It may be called from any goroutine.
func (s *System) RestoreJournal() {
	for _, c := range s.Snapshot() {
		c.send(restoreJournalEntry{})
	}
}

// restoreJournalEntry records the connection in the journal again. It runs in the
// connection's actor, so it can never run after the call to Journal.Closed.
func (c *Conn) restoreJournalEntry() {
	if c.journalHandle == nil || !c.session.IsOpen() {
		return
	}
	s := c.system
	s.journal.Open(ports.OpenRecord{
		SessionRef: c.sessionRef(),
		Claims:     s.private.claims(c),
		Resumed:    true,
		From:       s.config.Node,
		Protocol:   c.dialectName(),
		Restores:   c.journalHandle,
	}, func(error) {})
}

// loginGate ensures that each login is decided by one configuration. A login consults the
// Authenticator, the Decider, the Filters and the Router at different times, so a mixture of their old
// and new settings could admit a client that neither configuration admits.
type loginGate struct {
	changes atomic.Uint64 // odd while logins are held; written while mu is held

	mu   sync.Mutex
	held map[*Conn]session.Authenticate // guarded by mu; a connection has at most one login in progress
}

// repeatLogin makes a connection start a login or a refresh again. The session never sees this event.
type repeatLogin struct {
	session.Event
	login session.Authenticate
}

// HoldLogins delays all logins and token refreshes until release is called. Those in progress are
// then repeated. Hold the logins while changing any settings that decide them. Calls must not overlap.
func (s *System) HoldLogins() (release func()) {
	g := &s.logins.gate
	g.advance(map[*Conn]session.Authenticate{})
	return func() {
		for c, e := range g.advance(nil) {
			c.send(repeatLogin{login: e})
		}
	}
}

// advance begins or ends a hold, and returns the logins that were held until now.
func (g *loginGate) advance(next map[*Conn]session.Authenticate) (held map[*Conn]session.Authenticate) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.changes.Add(1)
	held, g.held = g.held, next
	return held
}

// enter returns the value of g.changes with which a login begins. If ok is false, the login is held.
func (g *loginGate) enter(c *Conn, e session.Authenticate) (changes uint64, ok bool) {
	if changes = g.changes.Load(); changes%2 == 0 {
		return changes, true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.held != nil {
		g.held[c] = e
	}
	return g.changes.Load(), g.held == nil
}
