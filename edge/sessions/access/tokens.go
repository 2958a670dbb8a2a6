package access

import (
	"context"
	"math"
	"time"

	"hawser/actors/ports"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	tokensFile = "tokens.jsonl" // in node.data_dir
	// tokensChannel takes the place of the channel in an entry that revokes a user's tokens.
	tokensChannel = "tokens"
	// liftMargin keeps a lifted entry from outranking a later demand from a node whose clock is behind.
	liftMargin = time.Minute
)

var _ ports.TokenRevocations = (*Grants)(nil)

// TokensRevokedAt implements ports.TokenRevocations.
func (g *Grants) TokensRevokedAt(tenant, user string) time.Time {
	l := g.tokens
	l.mu.Lock()
	defer l.mu.Unlock()
	e, _ := g.demandOf(tenant, user)
	if at := max(e.since, l.cutoffsOf(tenant).grant); at > 0 && user != "" && !e.lifted {
		return time.UnixMilli(at)
	}
	return time.Time{}
}

// HasTokenDemand implements ports.TokenRevocations.
func (g *Grants) HasTokenDemand(tenant, user string) bool {
	l := g.tokens
	l.mu.Lock()
	defer l.mu.Unlock()
	_, found := g.demandOf(tenant, user)
	return found
}

// demandOf returns the user's entry. The caller holds g.tokens.mu.
func (g *Grants) demandOf(tenant, user string) (e entry, found bool) {
	return g.tokens.get(tenant, keyInTenant(user, "", tokensChannel))
}

func (g *Grants) isDemandLifted(tenant, user string) bool {
	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()
	e, _ := g.demandOf(tenant, user)
	return e.lifted
}

// RevokeTokens makes this node reject the user's tokens from before atMs, which is in Unix milliseconds. It
// closes the connections that depend on the tokens, and returns their number after it has written the
// entry to disk. It also reports whether the user is known to have tokens without iat.
func (a *Lists) RevokeTokens(tenant, user string, atMs int64) (sessions int, lacksIssueTime bool) {
	isRepeat := false
	if g := a.Grants; g != nil {
		isRepeat = len(g.tokens.merge([]*clusterv1.Block{newTokenDemand(tenant, user, atMs)}, time.Now())) == 0
		defer a.saveList(&g.tokens.blockList)
	}
	return a.enforceTokenDemand(tenant, user, atMs, isRepeat)
}

func newTokenDemand(tenant, user string, atMs int64) *clusterv1.Block {
	return &clusterv1.Block{Tenant: tenant, User: user, Channel: tokensChannel, SinceMs: atMs, UntilMs: math.MaxInt64}
}

// LiftTokenDemand makes this node accept the user's revoked tokens again, and reports whether there
// were any. The lifted entry outranks a repeat of the demand, but not a later demand.
func (a *Lists) LiftTokenDemand(tenant, user string) (wasDemanded bool) {
	g := a.Grants
	if g == nil {
		return false
	}
	at := g.TokensRevokedAt(tenant, user)
	if at.IsZero() {
		return false
	}
	// The entry is recent, because a full list replaces its oldest entries with a cutoff.
	lifted := newTokenDemand(tenant, user, max(at.UnixMilli()+1, time.Now().Add(-liftMargin).UnixMilli()))
	lifted.Lifted = true
	g.tokens.merge([]*clusterv1.Block{lifted}, time.Now())
	a.saveList(&g.tokens.blockList)
	g.lockouts.remove(tenant, user)
	return true
}

// applyMissedTokens merges another node's list of users with revoked tokens.
func (a *Lists) applyMissedTokens(ctx context.Context, blocks []*clusterv1.Block) {
	for _, b := range a.Grants.tokens.merge(blocks, time.Now()) {
		a.enforceTokenDemand(b.GetTenant(), b.GetUser(), b.GetSinceMs(), false)
		a.awaitActors(ctx, b)
	}
}

func (a *Lists) enforceTokenDemand(tenant, user string, atMs int64, isRepeat bool) (sessions int, lacksIssueTime bool) {
	g := a.Grants
	if g != nil && g.isDemandLifted(tenant, user) {
		g.lockouts.remove(tenant, user)
		return 0, false
	}
	a.ClearDecisions(tenant, user, "")
	sessions, lacksIssueTime = a.System.CloseRevoked(tenant, user, time.UnixMilli(atMs), isRepeat)
	if g == nil {
		return sessions, lacksIssueTime
	}
	if lacksIssueTime {
		g.lockouts.add(tenant, user)
	}
	return sessions, g.lockouts.contains(tenant, user)
}
