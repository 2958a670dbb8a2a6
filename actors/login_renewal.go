package actors

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/channelrule"
)

const (
	// A login is renewed in the last quarter of its lifetime, but no earlier than
	// maxRenewalLead before it expires.
	maxRenewalLead = 10 * time.Second
	// minRenewalTime is the minimum time allowed for renewing a login, even if the login
	// expires sooner.
	minRenewalTime = time.Second
)

// logins stores the HTTP handshakes of clients that connected without a token and that the
// connect hook accepted for a limited time. Such a client cannot send a refresh command, so
// the node repeats the hook request on the client's behalf. Other connections are not
// stored here.
type logins struct {
	count  atomic.Int64 // len(byConn)
	mu     sync.Mutex
	byConn map[*Conn]*login // guarded by mu

	invalidations invalidations // applies to all logins in progress, including logins by token or RPC
	gate          loginGate
}

// login holds the state that the node needs to renew a client's authentication. It is owned
// by the connection's actor.
type login struct {
	request  ports.LoginRequest
	identity ports.Identity
	renewing bool   // a renewal has started; remains set if the renewal fails
	epoch    uint64 // value of invalidations.epoch at the start of the latest renewal attempt
	attempts int    // number of attempts in the current renewal
}

// These login events are handled by Conn and never reach the session.
type (
	// loggedIn carries the connect hook's response for a client that did not send a token.
	loggedIn struct {
		session.Verified
		request ports.LoginRequest
	}
	// An "expired" event reports that the time in Conn.expires has passed.
	expired struct{ session.Event }
	// A "renewed" event reports that the backend has reapproved a login and its
	// subscriptions.
	renewed struct {
		session.Event
		identity ports.Identity
	}
)

func (l *logins) find(c *Conn) *login {
	if l.count.Load() == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byConn[c]
}

func (l *logins) add(c *Conn, entry *login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byConn == nil {
		l.byConn = make(map[*Conn]*login)
	}
	l.byConn[c] = entry
	l.count.Store(int64(len(l.byConn)))
}

func (l *logins) remove(c *Conn) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byConn, c)
	l.count.Store(int64(len(l.byConn)))
}

// beginLogin passes the connect hook's response to the session. If the login has an expiry
// time, beginLogin also saves the hook request so that the login can be renewed.
func (c *Conn) beginLogin(e loggedIn) {
	if e.Err == nil && !e.Identity.Expires.IsZero() {
		l := &login{request: e.request, identity: e.Identity}
		l.request.Trace, l.request.Renewal, l.identity.Greeting = "", true, nil
		c.system.logins.add(c, l)
	}
	c.handle(e.Verified)
}

// extendLogin applies a successful login renewal. It does nothing if a token or the backend
// API has changed the expiry time in the meantime.
func (c *Conn) extendLogin(id ports.Identity) {
	switch l := c.system.logins.find(c); {
	case l == nil:
	case l.attempts == 1 && c.isApprovalOutdated(l.epoch): // retry once, like requestApproval
		c.renewLogin(l)
	default:
		l.identity, l.renewing, l.attempts = id, false, 0
		// An RPC login or the message hook may have assigned a user to a client that connected anonymously.
		id.User = c.user
		c.handle(session.Verified{Refresh: true, IsRenewal: true, Identity: id, Now: c.system.clock.Now()})
	}
}

// setExpiry sets the time when the connection's authentication expires. The time can come
// from the connect hook, a token or the backend API. The node keeps renewing the login
// automatically only if the time comes from the connect hook.
func (c *Conn) setExpiry(t time.Time) {
	switch l := c.system.logins.find(c); {
	case l == nil:
	case t.IsZero() || !t.Equal(l.identity.Expires):
		c.system.logins.remove(c)
	case c.IsRaw():
		t = t.Add(-min(t.Sub(c.system.clock.Now())/2, maxRawRenewalLead))
	default:
		t = t.Add(-min(t.Sub(c.system.clock.Now())/4, maxRenewalLead))
	}
	c.scheduleExpiry(t)
}

// handleExpiry starts renewing the client's login if possible, and otherwise closes the
// connection.
func (c *Conn) handleExpiry() {
	s := c.system
	if due := c.expires.Load(); due == 0 || s.clockMillis() < int64(due)*1000 {
		return // the expiry time has changed since the timeout sweep checked it
	}
	l := s.logins.find(c)
	if l == nil || l.renewing {
		c.step(session.Disconnect{Code: cause.TokenExpired, RetryAfter: s.config.RetryAfter, KeepsWrites: true})
		return
	}
	l.renewing = true
	now := s.clock.Now()
	c.scheduleExpiry(now.Add(max(l.identity.Expires.Sub(now), minRenewalTime)))
	c.renewLogin(l)
}

// renewLogin repeats the hook requests that a new connection would trigger. It sends a
// "renewed" event only if the hooks grant the client the same access as before. Otherwise
// the connection expires and the client reconnects with its current cookie.
func (c *Conn) renewLogin(l *login) {
	s, request, before := c.system, l.request, l.identity
	l.epoch = s.logins.invalidations.epoch()
	l.attempts++
	if request.ByProxy {
		c.renewByProxy(request, before)
		return
	}
	if c.IsRaw() {
		c.renewRaw(l)
		return
	}
	var channels []string
	for _, channel := range c.heldChannels() {
		rule, _ := s.config.tenantRule(c.tenant, channel)
		if rule.Subscribe == channelrule.ByApp && !slices.Contains(before.Channels, channel) &&
			!c.session.IsGrantedByToken(channel) {
			channels = append(channels, channel)
		}
	}
	decision := ports.DecisionRequest{
		Tenant:    c.tenant,
		Session:   c.sessionID,
		User:      c.user,
		Path:      request.Path,
		Subscribe: true,
	}
	s.approveLogin(request, func(id ports.Identity, err error) {
		if err != nil || !hasSameAccess(id, before) {
			return
		}
		var missing atomic.Int64
		missing.Store(int64(len(channels) + 1))
		approve := func(d session.Decided) {
			if d.Err == nil && missing.Add(-1) == 0 {
				c.send(renewed{identity: id})
			}
		}
		for _, channel := range channels {
			decision.Channel, decision.Claims = channel, id.Claims
			c.askBackend(decision, approve)
		}
		approve(session.Decided{})
	})
}

// hasSameAccess reports whether subscriptions that were authorized for identity a are also
// valid for identity b.
func hasSameAccess(a, b ports.Identity) bool {
	sameSet := func(a, b []string) bool {
		return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
	}
	return a.User == b.User && bytes.Equal(a.Private, b.Private) && sameSet(a.Subscribe, b.Subscribe) &&
		sameSet(a.Channels, b.Channels)
}
