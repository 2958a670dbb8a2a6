package actors

import (
	"sync"
	"sync/atomic"

	"hawser/actors/session"
)

// ClaimFilter applies auth.public_claims and auth.app_claims to claims that come from the
// backend rather than from a token. An Authenticator may optionally implement it.
type ClaimFilter interface {
	// SplitClaims splits a JSON object of claims in two. The first result contains the
	// claims that other clients may see. The second result contains the claims to pass to
	// the backend, merged with the "private" argument. An empty result is returned as nil.
	SplitClaims(claims, private []byte) (public, updated []byte)
}

// filterClaims applies the ClaimFilter to the claims in a refresh request from the backend
// API. Without a ClaimFilter, no claim is public.
func (c *Conn) filterClaims(e session.ServerRefresh) session.ServerRefresh {
	if e.Claims == nil || e.IsPublic {
		return e
	}
	public, private := c.system.splitClaims(e.Claims, c.system.private.claims(c))
	c.system.private.set(c, private)
	if e.Claims = public; public == nil {
		e.Claims = []byte("{}") // nil would keep the previous claims
	}
	return e
}

func (s *System) splitClaims(claims, private []byte) (public, updated []byte) {
	if filter, ok := s.authenticator.(ClaimFilter); ok {
		return filter.SplitClaims(claims, private)
	}
	return nil, private
}

// privateClaims stores the claims that are passed to the backend. They are stored outside
// Conn so that connections without such claims do not use any memory for them.
type privateClaims struct {
	count  atomic.Int64 // len(byConn)
	mu     sync.Mutex
	byConn map[*Conn][]byte // guarded by mu
}

// storePrivateClaims saves the private claims from a newly verified token. It runs before
// the session handles e, so a token that belongs to a different user has not been rejected
// yet.
func (c *Conn) storePrivateClaims(e session.Verified) {
	if e.Err != nil || e.Refresh && e.Identity.User != c.user {
		return
	}
	c.system.private.set(c, e.Identity.Private)
}

func (p *privateClaims) set(c *Conn, claims []byte) {
	if len(claims) == 0 && p.count.Load() == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byConn, c)
	if len(claims) > 0 && !c.stopped.Load() {
		if p.byConn == nil {
			p.byConn = make(map[*Conn][]byte)
		}
		p.byConn[c] = claims
	}
	p.count.Store(int64(len(p.byConn)))
}

// claims returns the private claims of c's user, or nil.
func (p *privateClaims) claims(c *Conn) []byte {
	if p.count.Load() == 0 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.byConn[c]
}

func (p *privateClaims) remove(c *Conn) {
	if p.count.Load() == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.byConn, c)
	p.count.Store(int64(len(p.byConn)))
}

// PrivateClaims returns the claims that are passed to the backend for the given session's
// user. The result is a JSON object or nil. It may be called from any goroutine.
func (s *System) PrivateClaims(session string) []byte {
	if s.private.count.Load() == 0 {
		return nil
	}
	s.directory.mu.Lock()
	c := s.directory.sessions[session]
	if former := s.directory.superseded[session]; c == nil && len(former) > 0 { // it may be finishing a write
		c = former[len(former)-1]
	}
	s.directory.mu.Unlock()
	return s.private.claims(c)
}
