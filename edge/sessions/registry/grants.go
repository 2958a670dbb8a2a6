package registry

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

// Sealer signs and verifies grants. Package auth implements it.
type Sealer interface {
	// Grant returns a grant that contains the number since.
	Grant(tenant, session, channel string, since int64) string
	// Granted returns the number in a grant; ok is false if the grant is not valid for
	// the session and the channel.
	Granted(tenant, session, channel, grant string) (since int64, ok bool)
}

// Grants decides which sessions can be resumed, and which application-initiated
// subscriptions a resumed session can restore. A revoked grant and the resume token of a
// kicked session are rejected by every node, even if the client was disconnected when
// they were revoked.
type Grants struct {
	sealer    Sealer
	window    time.Duration // in which a session can be resumed
	withdrawn *revocationList
	kicked    *revocationList
	// trustedMs is when this node last accepted an expired resume token without asking the
	// issuing node, in Unix milliseconds.
	trustedMs atomic.Int64
}

var _ ports.Grants = (*Grants)(nil)

const (
	withdrawnFile = "withdrawn.jsonl" // in data_dir
	// spareWithdrawn is how long a revocation stays active beyond the resume window. A node
	// that has an affected session extends the revocation, and the other nodes must learn
	// of the extension within half of this time.
	spareWithdrawn = 5 * time.Minute
)

// NewGrants returns empty lists that are stored in dir. window is the resume window.
func NewGrants(sealer Sealer, window time.Duration, dir string) *Grants {
	return &Grants{sealer: sealer, window: window,
		withdrawn: newRevocationList("revoked subscriptions", dir, withdrawnFile), kicked: newRevocationList("kicked sessions", dir, kicksFile)}
}

// Grant implements actors.Grants. A grant contains the time of a revocation that precedes
// it, and not the current time, so differing clocks cannot make it outlive a later
// revocation. A grant from a login contains the complement of that time.
func (g *Grants) Grant(s ports.Given) string {
	_, since := g.lookUp(s)
	if s.ByLogin {
		since = ^since
	}
	return g.sealer.Grant(s.Tenant, s.Session, s.Channel, since)
}

// IsGranted implements actors.Grants.
func (g *Grants) IsGranted(s ports.Given, grant string) bool {
	since, ok := g.sealer.Granted(s.Tenant, s.Session, s.Channel, grant)
	if since < 0 {
		since, ok = ^since, ok && !s.ByLogin
	}
	revoked, _ := g.lookUp(s)
	return ok && since >= revoked
}

// lookUp returns the time of the latest revocation or cutoff that applies to a
// subscription, or 0, and the time to put into a new grant.
func (g *Grants) lookUp(s ports.Given) (revoked, issued int64) {
	l := g.withdrawn
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return 0, 0
	}
	ofSession, _ := l.get(s.Tenant, keyInTenant("", s.Session, s.Channel))
	ofUser, _ := l.get(s.Tenant, keyInTenant(s.User, "", s.Channel))
	cutoff := l.cutoffsOf(s.Tenant).grant
	revoked = max(ofSession.since, ofUser.since, cutoff)
	if t := l.tenants[s.Tenant]; t != nil && cutoff > 0 {
		// Halfway between the cutoff and the newest revocation is later than the cutoffs
		// of the other nodes, and earlier than any revocation that is still in transit.
		return revoked, max(revoked, cutoff+(t.newest-cutoff)/2)
	}
	return revoked, revoked
}

// activeFor is how long a revocation stays active if it is not extended.
func (g *Grants) activeFor() time.Duration { return g.window + spareWithdrawn }

// newRevocations returns the entries for the subscriptions that a request ends.
func (g *Grants) newRevocations(ask *clusterv1.ChangeAsk, now time.Time) (all []*clusterv1.Block) {
	since := g.withdrawn.clock(now)
	for _, channel := range ask.GetUnsubscribe() {
		b := &clusterv1.Block{Tenant: ask.GetTenant(), User: ask.GetUser(), Channel: channel, SinceMs: since, UntilMs: now.Add(g.activeFor()).UnixMilli()}
		if ask.GetSession() != "" {
			b.User, b.Session = "", ask.GetSession()
		}
		all = append(all, b)
	}
	return all
}

// sessionFinder is the part of actors.System that extendRevocations needs.
type sessionFinder interface {
	Sessions(q actors.SessionQuery) (found []actors.SessionInfo, more bool)
	AbsentSessions() []ports.Speaker
}

// extendRevocations keeps the revocations active that concern a session of this node,
// whether it is connected or can still be resumed.
func (g *Grants) extendRevocations(sessions sessionFinder, now time.Time) {
	from, to := now.UnixMilli(), now.Add(g.activeFor()/2).UnixMilli()
	if now.Sub(time.UnixMilli(g.trustedMs.Load())) < 3*compareEvery {
		from = 0 // a session may have returned after its revocations became inactive
	}
	due := g.withdrawn.findIf(func(e entry) bool { return e.until > from && e.until < to })
	if len(due) == 0 {
		return
	}
	absent := make(map[actors.SessionQuery]bool)
	for _, s := range sessions.AbsentSessions() {
		absent[actors.SessionQuery{Tenant: s.Tenant, User: s.User, Limit: 1}] = true
		absent[actors.SessionQuery{Tenant: s.Tenant, Session: s.Session, Limit: 1}] = true
	}
	for _, b := range due {
		q := actors.SessionQuery{Tenant: b.GetTenant(), User: b.GetUser(), Session: b.GetSession(), Limit: 1}
		if found, _ := sessions.Sessions(q); len(found) > 0 || absent[q] {
			b.UntilMs = now.Add(g.activeFor()).UnixMilli()
			g.withdrawn.merge([]*clusterv1.Block{b}, now)
		}
	}
}

// applyMissedRevocations merges revocations from the list of another node. It ends the
// affected subscriptions, which a client may have kept or restored in the meantime.
func (r *Registry) applyMissedRevocations(ctx context.Context, blocks []*clusterv1.Block) {
	now := time.Now()
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for _, b := range r.Grants.withdrawn.merge(blocks, now) {
		if b.GetUntilMs() > now.UnixMilli() {
			r.System.Change(ctx, actors.Change{Tenant: b.GetTenant(), User: b.GetUser(), Session: b.GetSession(), Unsubscribe: []string{b.GetChannel()}})
		}
	}
}

// Guard returns a Resumer that also rejects the tokens of kicked sessions. If g is nil,
// Guard returns tokens.
func (g *Grants) Guard(tokens ports.Resumer) ports.Resumer {
	if g == nil {
		return tokens
	}
	return guardedResumer{tokens, g}
}

type guardedResumer struct {
	ports.Resumer
	grants *Grants
}

var errKicked = errors.New("registry: the session was kicked")

// Open implements actors.Resumer.
func (r guardedResumer) Open(token string) (ports.ResumeState, error) {
	s, err := r.Resumer.Open(token)
	if err != nil {
		return s, err
	}
	g := r.grants
	kicked, kickCutoff := g.kicked.checkSession(s.Tenant, s.Session)
	if kicked {
		return ports.ResumeState{}, errKicked
	}
	if _, cutoff := g.withdrawn.checkSession(s.Tenant, s.Session); s.Issued.UnixMilli() <= max(cutoff, kickCutoff) {
		// The session may have been revoked. It continues only if this node or the issuing node
		// still knows it, as during a drain.
		s.Stale, s.Ask, s.MustConfirm = true, s.Ask || !s.Stale, true
	}
	if now := time.Now(); !s.Stale && now.Sub(s.Issued) > g.window {
		g.trustedMs.Store(now.UnixMilli())
	}
	return s, nil
}

// checkSession reports whether the list has a kick of the session, and returns the
// tenant's resume cutoff.
func (l *revocationList) checkSession(tenant, session string) (kicked bool, cutoff int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return false, 0
	}
	_, kicked = l.get(tenant, keyInTenant("", session, ""))
	return kicked, l.cutoffsOf(tenant).resume
}
