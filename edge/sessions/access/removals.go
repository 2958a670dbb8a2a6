package access

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

const (
	removalsFile = "removals.jsonl" // in node.data_dir
	// MaxAbsence is for how long after its eviction a node is expected to return with its connections. The
	// clients of a node that returns later must log in again.
	MaxAbsence = time.Hour
	// MaxExceptions limits the sessions that a removal can spare.
	MaxExceptions = 32
)

// The kind of a removal takes the place of the channel in its entry, so a removal replaces only an earlier one of the
// same kind. Entries are fetched in alphabetical order, in which a close code precedes the removal that uses it.
const (
	kindCode      = "code"
	kindEnd       = "end"
	kindMembers   = "members"
	kindReconnect = "reconnect"
	// kindUnsubscribe is followed by the channel.
	kindUnsubscribe = "unsubscribe "
	// withExceptions follows the kind of a removal that spares some sessions.
	withExceptions = " others"
)

func kindOf(r *clusterv1.Removal) (kind string) {
	switch r.GetAction() {
	case clusterv1.Removal_ACTION_END:
		kind = kindEnd
	case clusterv1.Removal_ACTION_RECONNECT:
		kind = kindReconnect
	case clusterv1.Removal_ACTION_KICK_MEMBERS:
		kind = kindMembers
	case clusterv1.Removal_ACTION_UNSUBSCRIBE:
		kind = kindUnsubscribe + r.GetChannel()
	default:
		kind = kindCode
	}
	if len(r.GetExcept()) > 0 {
		kind += withExceptions
	}
	return kind
}

// isRemoval reports whether b is a valid entry of the list of removals.
func isRemoval(b *clusterv1.Block) bool {
	user, session, r := b.GetUser(), b.GetSession(), b.GetRemoval()
	if user == "" && session == "" {
		return isRevocation(b) // a cutoff
	}
	hasTarget := names.CheckTenant(b.GetTenant()) == nil && isSessionID(session) && (user == "" || names.CheckUser(user) == nil)
	return hasTarget && r != nil && len(r.GetExcept()) <= MaxExceptions && !strings.Contains(b.GetChannel(), "\x00")
}

// NewRemoval returns the entry for a removal whose local time is set. It returns nil if Deps.Grants is nil.
func (a *Lists) NewRemoval(tenant, user, session string, r *clusterv1.Removal) *clusterv1.Block {
	if a.Grants == nil {
		return nil
	}
	b := &clusterv1.Block{Tenant: tenant, User: user, Session: session, Channel: kindOf(r), Removal: r}
	l := a.Grants.removals
	l.mu.Lock()
	defer l.mu.Unlock()
	b.SinceMs = r.GetLocalMs()
	known, found := l.get(tenant, keyOfEntry(b))
	if found && r.GetLocalMs() >= known.removal.GetLocalMs() { // that entry may be from a clock that is ahead
		b.SinceMs = max(b.SinceMs, known.since+1)
	}
	b.UntilMs = b.SinceMs + kickMargin.Milliseconds()
	return b
}

// HandleRemoval stores the entry in ask.ForAbsent and writes it to disk. If the request contains no other change,
// it also enforces the entry, and returns the number of affected sessions.
func (a *Lists) HandleRemoval(ask *clusterv1.ChangeAsk) (sessions int) {
	if a.Grants == nil {
		return 0
	}
	defer a.Save()
	entries, now := []*clusterv1.Block{ask.GetForAbsent()}, time.Now()
	convertTimes(entries, ask.GetSentMs(), now)
	a.Grants.removals.merge(entries, now)
	if ask.GetRemoval() == nil || !isRemoval(entries[0]) {
		return 0
	}
	return a.enforceRemoval(context.Background(), entries[0])
}

// convertTimes converts the times of removals to the local clock. The sender's clock showed sentMs at the given time.
func convertTimes(blocks []*clusterv1.Block, sentMs int64, at time.Time) {
	for _, b := range blocks {
		if r := b.GetRemoval(); r != nil {
			r.LocalMs += at.UnixMilli() - sentMs
		}
	}
}

// applyMissedRemovals merges another node's list of removals, and enforces the new ones.
func (a *Lists) applyMissedRemovals(ctx context.Context, blocks []*clusterv1.Block) {
	g, now := a.Grants, time.Now()
	blocks = slices.DeleteFunc(blocks, func(b *clusterv1.Block) bool { return b.GetSinceMs() < g.removalHorizon(now) })
	overflowed := g.findMissedCutoffs(blocks, a.BehindSince())
	for _, b := range g.removals.merge(blocks, now) {
		a.enforceRemoval(ctx, b)
	}
	if len(overflowed) > 0 {
		a.Logger.Warn("this node has missed more disconnects than the list of removals can hold; asking the tenants' clients to reconnect",
			"tenants", len(overflowed), "connections", a.reconnect(overflowed))
	}
}

// ReconnectAll makes all clients log in again. A node that was absent for longer than MaxAbsence must call it.
func (a *Lists) ReconnectAll() {
	if closed := a.reconnect(map[string]bool{allTenants: true}); closed > 0 {
		a.Logger.Warn("this node was absent for longer than the other nodes keep their disconnects; asking all clients to reconnect",
			"connections", closed)
	}
}

// reconnect closes the connections of the given tenants, which may include allTenants, and returns their number.
func (a *Lists) reconnect(tenants map[string]bool) (closed int) {
	if tenants[allTenants] {
		for _, c := range a.System.Snapshot() {
			tenants[c.Tenant()] = true
		}
	}
	for tenant := range tenants {
		a.ClearDecisions(tenant, "", "") // the removed users are unknown, and must not reconnect with a cached approval
	}
	return a.System.CloseSelected(cause.TokenExpired, func(tenant string, _ codec.Protocol) bool {
		return tenants[tenant] || tenants[allTenants]
	})
}

// findMissedCutoffs returns the tenants for which a new cutoff may replace removals from after the given time.
func (g *Grants) findMissedCutoffs(blocks []*clusterv1.Block, since time.Time) (tenants map[string]bool) {
	if since.IsZero() {
		return nil
	}
	l := g.removals
	l.mu.Lock()
	defer l.mu.Unlock()
	tenants = map[string]bool{}
	for _, b := range blocks {
		key := keyOfEntry(b)
		if known, _ := l.get(b.GetTenant(), key); isCutoff(key) && b.GetSinceMs() > max(known.since, since.UnixMilli()) {
			tenants[b.GetTenant()] = true
		}
	}
	return tenants
}

// enforceRemoval applies an entry to this node's connections, and returns the number of affected sessions.
func (a *Lists) enforceRemoval(ctx context.Context, b *clusterv1.Block) (sessions int) {
	tenant, r, now := b.GetTenant(), b.GetRemoval(), time.Now()
	// Unlike time.UnixMilli, this keeps the monotonic clock, with which the actors measure the age of a connection.
	before := now.Add(time.UnixMilli(r.GetLocalMs() + 1).Sub(now))
	a.clearDecisionsOf(b)
	if r.GetAction() == clusterv1.Removal_ACTION_KICK_MEMBERS {
		a.System.KickEarlierMembers(tenant, b.GetUser(), cause.Kicked, before)
		return 0
	}
	for _, session := range a.findRemoved(b, before) {
		if isKicked, _ := a.Grants.kicked.checkSession(tenant, session); !isKicked && a.System.HasSession(tenant, session) {
			sessions++
		}
		a.removeSession(ctx, tenant, session, r)
	}
	a.awaitActors(ctx, b)
	return sessions
}

// findRemoved returns the sessions on this node to which an entry applies.
func (a *Lists) findRemoved(b *clusterv1.Block, before time.Time) (sessions []string) {
	r := b.GetRemoval()
	found, _ := a.System.Sessions(actors.SessionQuery{
		Tenant:     b.GetTenant(),
		User:       b.GetUser(),
		Session:    b.GetSession(),
		Limit:      math.MaxInt / 4,
		ForRemoval: true,
	})
	for _, s := range found {
		hasOtherUser := r.GetChecksUser() && s.User != b.GetUser()
		if !hasOtherUser && s.Opened.Before(before) {
			sessions = append(sessions, s.Session)
		}
	}
	slices.Sort(sessions)
	return slices.DeleteFunc(slices.Compact(sessions), func(s string) bool { return slices.Contains(r.GetExcept(), s) })
}

func (a *Lists) removeSession(ctx context.Context, tenant, session string, r *clusterv1.Removal) {
	if code := r.GetCloseCode(); code != 0 {
		a.System.ExplainClose(tenant, "", session, ports.Farewell{Code: uint16(code), Reason: r.GetCloseReason()})
	}
	if code := r.GetRawCloseCode(); code != 0 {
		a.System.ExplainRawClose(tenant, "", session, ports.Farewell{Code: uint16(code), Reason: r.GetCloseReason()})
	}
	switch now := time.Now(); r.GetAction() {
	case clusterv1.Removal_ACTION_END:
		a.Grants.kicked.merge([]*clusterv1.Block{newKick(tenant, session, now.UnixMilli())}, now)
		a.System.KickSession(tenant, session)
	case clusterv1.Removal_ACTION_RECONNECT:
		a.System.CloseSession(tenant, session, cause.TokenExpired)
	case clusterv1.Removal_ACTION_UNSUBSCRIBE:
		ask := &clusterv1.ChangeAsk{Tenant: tenant, Session: session, Unsubscribe: []string{r.GetChannel()}}
		a.applyMissedRevocations(ctx, a.Grants.newRevocations(ask, now))
	}
}

// removalHorizon returns the time in Unix milliseconds before which removals are no longer kept.
func (g *Grants) removalHorizon(now time.Time) int64 {
	return now.Add(-MaxAbsence - g.activeFor()).UnixMilli()
}

// expireRemovals deletes the old removals and cutoffs.
func (g *Grants) expireRemovals(now time.Time) {
	l, horizon := g.removals, g.removalHorizon(now)
	l.mu.Lock()
	defer l.mu.Unlock()
	for tenant := range l.tenants {
		l.removeIf(tenant, func(_ string, e entry) bool { return e.since < horizon })
	}
}
