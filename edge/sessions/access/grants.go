package access

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/steady"
)

// Sealer signs and verifies grants, which prove that the backend subscribed a session to a
// channel. Package auth implements it.
type Sealer interface {
	// Grant returns signed proof of the session's subscription to the channel. The proof
	// includes the "since" timestamp.
	Grant(tenant, session, channel string, since int64) string
	// VerifyGrant returns the timestamp that is embedded in the grant. The "ok" result is
	// false if the grant is not valid for the given session and channel.
	VerifyGrant(tenant, session, channel, grant string) (since int64, ok bool)
}

// Grants decides which sessions can resume, and which backend-initiated subscriptions a
// resumed session can restore. Every node rejects revoked grants and the resume tokens of
// kicked sessions, even if the client was offline at the time of the revocation.
type Grants struct {
	sealer  Sealer
	window  atomic.Int64 // how long a disconnected session can be resumed (auth.resume_window)
	revoked *revocationList
	kicked  *revocationList
	tokens  *revocationList
	// removals holds the disconnects that a node has missed because it was marked as down.
	removals *revocationList

	lifetimes *lifetimeList
	retention retentionLimits // immutable
	started   time.Time       // immutable

	lockouts lockouts
	// trustedAt records when this node last accepted an expired resume token without
	// checking with the node that issued it. The value is from steady.Nanos.
	trustedAt atomic.Int64
}

var _ ports.Grants = (*Grants)(nil)

const (
	revocationsFile = "withdrawn.jsonl" // in node.data_dir
	// revocationMargin is how long a revocation stays active after the resume window has
	// ended. A node that hosts an affected session extends the revocation. The extension
	// must reach the other nodes within half of this margin.
	revocationMargin = 5 * time.Minute
)

// NewGrants returns a Grants whose lists are initially empty and are stored in dir. The
// window argument is the resume window.
func NewGrants(sealer Sealer, window time.Duration, dir string) *Grants {
	g := &Grants{
		sealer:    sealer,
		tokens:    newDemandList(dir),
		lifetimes: newLifetimeList(dir),
		retention: defaultRetention,
		started:   time.Now(),
		revoked:   newRevocationList("revoked subscriptions", dir, revocationsFile),
		kicked:    newRevocationList("kicked sessions", dir, kicksFile),
	}
	g.revoked.perTenant, g.revoked.capacity = maxRetainedPerTenant, maxRetained
	g.removals = newRevocationList("removals", dir, removalsFile)
	g.removals.admit = isRemoval
	g.SetWindow(window)
	return g
}

// SetWindow changes the resume window. While it is 0, grants are neither issued nor accepted.
func (g *Grants) SetWindow(window time.Duration) { g.window.Store(int64(window)) }

func (g *Grants) currentWindow() time.Duration { return time.Duration(g.window.Load()) }

// Grant implements ports.Grants. The timestamp in the result is derived from earlier
// revocations rather than from the clock, so clock skew cannot make a later revocation
// ineffective. If the subscription comes from an RPC login, the bitwise complement of the
// timestamp is stored instead.
func (g *Grants) Grant(s ports.GrantScope) string {
	if g.currentWindow() == 0 {
		return ""
	}
	_, since := g.revocationTimes(s)
	if s.ByLogin {
		since = ^since
	}
	return g.sealer.Grant(s.Tenant, s.Session, s.Channel, since)
}

// IsGranted implements ports.Grants.
func (g *Grants) IsGranted(s ports.GrantScope, grant string) bool {
	since, ok := g.sealer.VerifyGrant(s.Tenant, s.Session, s.Channel, grant)
	if since < 0 {
		since, ok = ^since, ok && !s.ByLogin
	}
	revoked, _ := g.revocationTimes(s)
	return ok && since >= revoked && g.currentWindow() > 0
}

// revocationTimes returns two timestamps for a subscription. The first is the time of the
// latest revocation that applies to it, including a tenant-wide cutoff, or 0 if there is
// none. The second is the timestamp to use for a new grant.
func (g *Grants) revocationTimes(s ports.GrantScope) (revoked, issued int64) {
	l := g.revoked
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return 0, 0
	}
	cutoff := l.cutoffsOf(s.Tenant).grant
	revoked = max(l.revocationOf(s), cutoff)
	if t := l.tenants[s.Tenant]; t != nil && cutoff > 0 {
		// Use the midpoint between the tenant's cutoff time and its newest revocation. The
		// midpoint is later than the cutoff times on other nodes, but earlier than any
		// revocation that this node has yet to receive.
		return revoked, max(revoked, cutoff+(t.newest-cutoff)/2)
	}
	return revoked, revoked
}

// activeFor returns how long a revocation stays active if it is not extended.
func (g *Grants) activeFor() time.Duration { return g.currentWindow() + revocationMargin }

// newRevocations returns a revocation entry for each subscription that the request ends.
func (g *Grants) newRevocations(ask *clusterv1.ChangeAsk, now time.Time) (all []*clusterv1.Block) {
	since := g.revoked.nextTimestamp(now)
	for _, channel := range ask.GetUnsubscribe() {
		b := &clusterv1.Block{
			Tenant:  ask.GetTenant(),
			User:    ask.GetUser(),
			Channel: channel,
			SinceMs: since,
			UntilMs: now.Add(g.activeFor()).UnixMilli(),
		}
		if ask.GetSession() != "" {
			b.User, b.Session = "", ask.GetSession()
		}
		all = append(all, b)
	}
	return all
}

// sessionFinder contains the methods of actors.System that extendRevocations needs.
type sessionFinder interface {
	Sessions(q actors.SessionQuery) (found []actors.SessionInfo, more bool)
	AbsentSessions() []ports.SessionRef
}

// extendRevocations extends the lifetime of each revocation that affects a session on this
// node. This includes sessions that are disconnected but can still be resumed.
func (g *Grants) extendRevocations(sessions sessionFinder, now time.Time) {
	from, to := now.UnixMilli(), now.Add(g.activeFor()/2).UnixMilli()
	if time.Duration(steady.Nanos(now)-g.trustedAt.Load()) < 3*syncInterval {
		from = 0 // a session may have resumed after its revocations became inactive
	}
	due := g.revoked.findIf(func(e entry) bool { return e.until > from && e.until < to })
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
			g.revoked.merge([]*clusterv1.Block{b}, now)
		}
	}
}

// NewRevocations returns a revocation entry for each subscription that the change ends. It
// returns nil if Deps.Grants is nil.
func (a *Lists) NewRevocations(ask *clusterv1.ChangeAsk) []*clusterv1.Block {
	if a.Grants == nil {
		return nil
	}
	return a.Grants.newRevocations(ask, time.Now())
}

// Revoke adds revocations to the list, where they take effect immediately. The returned
// function writes them to disk.
func (a *Lists) Revoke(entries []*clusterv1.Block) (save func()) {
	if a.Grants == nil || len(entries) == 0 {
		return func() {}
	}
	a.Grants.revoked.merge(entries, time.Now())
	return func() { a.saveList(&a.Grants.revoked.blockList) }
}

// unsubscribeTimeout limits how long applyMissedRevocations waits for the affected sessions
// to unsubscribe.
const unsubscribeTimeout = 2500 * time.Millisecond

// applyMissedRevocations merges revocations from another node's list. It ends the affected
// subscriptions, which a client may have kept or restored in the meantime.
func (a *Lists) applyMissedRevocations(ctx context.Context, blocks []*clusterv1.Block) {
	now := time.Now()
	ctx, cancel := context.WithTimeout(ctx, unsubscribeTimeout)
	defer cancel()
	for _, b := range a.Grants.revoked.merge(blocks, now) {
		if b.GetUntilMs() > now.UnixMilli() {
			a.clearDecisionsOf(b)
			a.System.Change(ctx, actors.Change{
				Tenant:      b.GetTenant(),
				User:        b.GetUser(),
				Session:     b.GetSession(),
				Unsubscribe: []string{b.GetChannel()},
			})
		}
	}
}

// Guard wraps the given Resumer so that it rejects the tokens of kicked sessions. If g is
// nil, Guard returns the Resumer unchanged.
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

var errKicked = errors.New("access: the session was kicked")

// Issue implements ports.Resumer.
func (r guardedResumer) Issue(s ports.ResumeState) string {
	s.Issued = r.grants.issueTimeOf(s)
	return r.Resumer.Issue(s)
}

// Open implements ports.Resumer.
func (r guardedResumer) Open(token string) (ports.ResumeState, error) {
	s, err := r.Resumer.Open(token)
	if err != nil {
		return s, err
	}
	g := r.grants
	kicked, kickCutoff := g.kicked.checkSession(s.Tenant, s.Session)
	endedAt, removalCutoff := g.checkRemovals(s)
	switch isEnded := !endedAt.IsZero(); {
	case kicked, isEnded && s.Stale:
		return ports.ResumeState{}, errKicked
	case isEnded: // a node that closes a connection records a kick, so this client has not been told
		return ports.ResumeState{}, &ports.EndedError{Tenant: s.Tenant, User: s.User, At: endedAt}
	}
	_, cutoff := g.revoked.checkSession(s.Tenant, s.Session)
	if s.Issued.UnixMilli() <= max(cutoff, kickCutoff, removalCutoff) {
		// The session may have been revoked. Allow it to resume only if it is still known
		// to this node or to the node that issued the token. That is the case during a
		// drain, for example.
		s.Stale, s.CheckIssuer, s.MustConfirm = true, s.CheckIssuer || !s.Stale, true
	}
	if now := time.Now(); !s.Stale && now.Sub(s.Issued) > g.currentWindow() {
		g.trustedAt.Store(steady.Nanos(now))
	}
	return s, nil
}

// checkSession reports whether the session has been kicked. It also returns the time before
// which the tenant's resume tokens need confirmation from a node (see resumeCutoff).
func (l *revocationList) checkSession(tenant, session string) (kicked bool, cutoff int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.size == 0 {
		return false, 0
	}
	_, kicked = l.get(tenant, keyInTenant("", session, ""))
	return kicked, l.cutoffsOf(tenant).resume
}
