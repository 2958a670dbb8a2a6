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
)

const (
	// A login is renewed during the last quarter of its lifetime, at most maxRenewalLead early.
	maxRenewalLead = 10 * time.Second
	// minRenewalTime is how long a renewal may take even if the login expires before that.
	minRenewalTime = time.Second
)

// logins holds the handshakes of connections that the application admitted without a token and
// for a limited time. Such a client cannot refresh, so the node repeats the connect request for
// it. Other connections have no entry.
type logins struct {
	count atomic.Int64 // len(of)
	mu    sync.Mutex
	of    map[*Conn]*login // guarded by mu

	invalidations invalidations // of all logins in progress, also with a token or by rpc
}

// login is owned by the actor of its connection.
type login struct {
	request  ports.Login
	identity ports.Identity
	renewing bool   // stays set if the renewal fails
	epoch    uint64 // in which the latest attempt to renew began
	attempts int    // of the current renewal
}

// Events of a login, which the session does not see.
type (
	// loggedIn is the response to the connect request of a client without a token.
	loggedIn struct {
		session.Verified
		request ports.Login
	}
	// expired says that the time in Conn.expires has come.
	expired struct{ session.Event }
	// renewed says that the application has confirmed a login and its subscriptions.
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
	return l.of[c]
}

func (l *logins) add(c *Conn, one *login) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.of == nil {
		l.of = make(map[*Conn]*login)
	}
	l.of[c] = one
	l.count.Store(int64(len(l.of)))
}

func (l *logins) remove(c *Conn) {
	if l.count.Load() == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.of, c)
	l.count.Store(int64(len(l.of)))
}

// beginLogin keeps the request of a login that expires, and passes the response to the session.
func (c *Conn) beginLogin(e loggedIn) {
	if e.Err == nil && !e.Identity.Expires.IsZero() {
		e.request.Trace, e.request.Renewal = "", true
		c.system.logins.add(c, &login{request: e.request, identity: e.Identity})
	}
	c.handle(e.Verified)
}

// extendLogin applies a renewal, unless a token or the API has set the expiry meanwhile.
func (c *Conn) extendLogin(id ports.Identity) {
	switch l := c.system.logins.find(c); {
	case l == nil:
	case l.attempts == 1 && c.isApprovalOutdated(l.epoch): // repeated once, as in requestApproval
		c.renew(l)
	default:
		l.identity, l.renewing, l.attempts = id, false, 0
		id.User = c.user // a route that authenticates may have named an anonymous client
		c.handle(session.Verified{Refresh: true, Identity: id, Now: c.system.clock.Now()})
	}
}

// setExpiry sets when the connection expires. A time that does not come from the login, but from
// a token or from the API, ends the renewal of the login.
func (c *Conn) setExpiry(t time.Time) {
	switch l := c.system.logins.find(c); {
	case l == nil:
	case t.IsZero() || !t.Equal(l.identity.Expires):
		c.system.logins.remove(c)
	default:
		t = t.Add(-min(t.Sub(c.system.clock.Now())/4, maxRenewalLead))
	}
	c.wakeAt(t)
}

// expire begins the renewal of the login, or closes the connection.
func (c *Conn) expire() {
	s := c.system
	if due := c.expires.Load(); due == 0 || s.clockMillis() < int64(due)*1000 {
		return // the time has changed since the sweep
	}
	l := s.logins.find(c)
	if l == nil || l.renewing {
		c.step(session.Disconnect{Code: cause.TokenExpired, RetryAfter: s.config.RetryAfter})
		return
	}
	l.renewing = true
	now := s.clock.Now()
	c.wakeAt(now.Add(max(l.identity.Expires.Sub(now), minRenewalTime)))
	c.renew(l)
}

// renew repeats the requests that a new connection would cause. It sends renewed only if the
// client would have the same access again. Otherwise the connection expires, and the client
// connects again with its current cookie.
func (c *Conn) renew(l *login) {
	s, request, before := c.system, l.request, l.identity
	l.epoch = s.logins.invalidations.epoch()
	l.attempts++
	var channels []string
	for _, channel := range c.heldChannels() {
		if rule, _ := s.config.rule(channel); rule.Subscribe == ByApp && !slices.Contains(before.Channels, channel) {
			channels = append(channels, channel)
		}
	}
	question := ports.Question{Tenant: c.tenant, Session: c.sessionID, User: c.user, Path: request.Path, Subscribe: true}
	s.decider.Connect(request, func(id ports.Identity, err error) {
		if err != nil || !hasSameAccess(id, before) {
			return
		}
		var missing atomic.Int64
		missing.Store(int64(len(channels) + 1))
		approve := func(_ []byte, err error) {
			if err == nil && missing.Add(-1) == 0 {
				c.send(renewed{identity: id})
			}
		}
		for _, channel := range channels {
			question.Channel, question.Claims = channel, id.Claims
			s.decider.Decide(question, approve)
		}
		approve(nil, nil)
	})
}

// hasSameAccess reports whether subscriptions that were authorized for one identity are valid for
// the other.
func hasSameAccess(a, b ports.Identity) bool {
	sameSet := func(a, b []string) bool {
		return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
	}
	return a.User == b.User && bytes.Equal(a.Private, b.Private) && sameSet(a.Subscribe, b.Subscribe) && sameSet(a.Channels, b.Channels)
}
