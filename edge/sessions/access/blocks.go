package access

import (
	"context"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// Block prevents a user from connecting to this node until the given time. It returns the
// list entry to send to all nodes, and the number of connections that were closed. It fails
// with error 429 if too many users are already blocked.
func (a *Lists) Block(tenant, user string, until time.Time) (b *clusterv1.Block, sessions int, err error) {
	a.blocking.Lock() // locked so that concurrent calls cannot exceed the limits on blocked users
	b, err = a.blocks.newBlock(tenant, user, until, time.Now())
	if err == nil {
		sessions = a.enforceBlocks(a.blocks.merge([]*clusterv1.Block{b}, time.Now()))
	}
	a.blocking.Unlock()
	if err != nil {
		a.logOverflow(&a.blocks.blockList)
	}
	return b, sessions, err
}

// NewUnblock returns the entry that lifts a user's block, or nil if the list has no entry
// for the user. The entry takes effect when it is passed to HandleBlocks.
func (a *Lists) NewUnblock(tenant, user string) (b *clusterv1.Block, wasBlocked bool) {
	return a.blocks.newUnblock(tenant, user, time.Now())
}

// Blocked returns one page of the tenant's blocked users, sorted by name. The page starts
// after the given user, and the "limit" argument sets its maximum size.
func (a *Lists) Blocked(tenant, after string, limit int) (blocks []*clusterv1.Block, more bool) {
	return a.blocks.list(tenant, after, limit, time.Now())
}

// applyBlocks merges entries into the list of blocked users and enforces them. It returns
// the number of connections that it closed.
func (a *Lists) applyBlocks(blocks []*clusterv1.Block) (sessions int) {
	a.blocking.Lock()
	defer a.blocking.Unlock()
	return a.enforceBlocks(a.blocks.merge(blocks, time.Now()))
}

// applyMissedBlocks is like applyBlocks, but waits until the connections are closed.
func (a *Lists) applyMissedBlocks(ctx context.Context, blocks []*clusterv1.Block) {
	a.blocking.Lock()
	stored := a.blocks.merge(blocks, time.Now())
	a.enforceBlocks(stored)
	a.blocking.Unlock()
	for _, b := range stored {
		a.awaitActors(ctx, b)
	}
}

// enforceBlocks applies changed entries to the actor system. The caller holds a.blocking.
func (a *Lists) enforceBlocks(blocks []*clusterv1.Block) (sessions int) {
	for _, b := range blocks {
		until := time.UnixMilli(b.GetUntilMs())
		if b.GetLifted() {
			until = time.Time{}
		}
		a.ClearDecisions(b.GetTenant(), b.GetUser(), "")
		sessions += a.System.Block(b.GetTenant(), b.GetUser(), until)
	}
	return sessions
}

// expireBlocks removes the expired blocks.
func (a *Lists) expireBlocks(now time.Time) {
	a.blocking.Lock()
	defer a.blocking.Unlock()
	for _, b := range a.blocks.expire(now) {
		a.System.Block(b.GetTenant(), b.GetUser(), time.Time{})
	}
}

// HandleBlocks responds to a request on BlocksTopic. It writes new blocks to disk before
// returning.
func (a *Lists) HandleBlocks(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	switch g := a.Grants; {
	case g != nil && len(ask.GetRemovalsDigest()) > 0:
		return a.handleSync(&g.removals.blockList, ask.GetRemovalsDigest(), ask.GetAfter())
	case g != nil && len(ask.GetLifetimesDigest()) > 0:
		return a.handleSync(&g.lifetimes.blockList, ask.GetLifetimesDigest(), ask.GetAfter())
	case g != nil && ask.GetTokens():
		return a.handleSync(&g.tokens.blockList, ask.GetDigest(), ask.GetAfter())
	case g != nil && ask.GetChannels():
		return a.handleSync(&g.revoked.blockList, ask.GetDigest(), ask.GetAfter())
	case ask.GetChannels():
		return &clusterv1.BlocksAnswer{}
	}
	sessions := 0
	if len(ask.GetBlocks()) > 0 {
		sessions = a.applyBlocks(ask.GetBlocks())
		a.saveList(&a.blocks.blockList)
	}
	answer := a.handleSync(&a.blocks.blockList, ask.GetDigest(), ask.GetAfter())
	answer.Sessions = uint32(sessions)
	return answer
}
