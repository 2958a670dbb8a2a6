package access

import (
	"math"
	"time"

	"hawser/actors/ports"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	tokensFile = "tokens.jsonl" // in node.data_dir
	// tokensChannel takes the place of the channel in an entry that revokes a user's tokens. Such an
	// entry never becomes inactive, because a token can have any lifetime.
	tokensChannel = "tokens"
)

var _ ports.TokenRevocations = (*Grants)(nil)

// TokensRevokedAt implements ports.TokenRevocations.
func (g *Grants) TokensRevokedAt(tenant, user string) time.Time {
	l := g.tokens
	l.mu.Lock()
	defer l.mu.Unlock()
	e, _ := l.get(tenant, keyInTenant(user, "", tokensChannel))
	if at := max(e.since, l.cutoffsOf(tenant).grant); at > 0 && user != "" {
		return time.UnixMilli(at)
	}
	return time.Time{}
}

// RevokeTokens makes this node reject the user's tokens from before a time in Unix milliseconds. It
// closes the user's connections, and returns their number after it has written the entry to disk.
func (a *Lists) RevokeTokens(tenant, user string, atMs int64) (sessions int) {
	if g := a.Grants; g != nil {
		g.tokens.merge([]*clusterv1.Block{{Tenant: tenant, User: user, Channel: tokensChannel, SinceMs: atMs, UntilMs: math.MaxInt64}}, time.Now())
		defer a.saveList(&g.tokens.blockList)
	}
	return a.demandToken(tenant, user)
}

// applyMissedTokens merges another node's list of users with revoked tokens.
func (a *Lists) applyMissedTokens(blocks []*clusterv1.Block) {
	for _, b := range a.Grants.tokens.merge(blocks, time.Now()) {
		a.demandToken(b.GetTenant(), b.GetUser())
	}
}

func (a *Lists) demandToken(tenant, user string) (sessions int) {
	a.ClearDecisions(tenant, user, "")
	return a.System.CloseUser(tenant, user, cause.TokenExpired)
}
