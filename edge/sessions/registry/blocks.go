package registry

import (
	"context"
	"slices"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// blocksTopic carries a BlocksAsk about blocked users or revoked subscriptions. The
// response is a BlocksAnswer.
const blocksTopic = ".blocks"

// applyBlocks merges and enforces blocks. It returns the number of connections that it closed.
func (r *Registry) applyBlocks(blocks []*clusterv1.Block) (sessions int) {
	r.blocking.Lock()
	defer r.blocking.Unlock()
	return r.enforceBlocks(r.blocks.merge(blocks, time.Now()))
}

// enforceBlocks passes changed entries to the sessions. The caller holds r.blocking.
func (r *Registry) enforceBlocks(blocks []*clusterv1.Block) (sessions int) {
	for _, b := range blocks {
		until := time.UnixMilli(b.GetUntilMs())
		if b.GetLifted() {
			until = time.Time{}
		}
		r.Forget(b.GetTenant(), b.GetUser(), "")
		sessions += r.System.Block(b.GetTenant(), b.GetUser(), until)
	}
	return sessions
}

// expireBlocks removes the blocks that have ended.
func (r *Registry) expireBlocks(now time.Time) {
	r.blocking.Lock()
	defer r.blocking.Unlock()
	for _, b := range r.blocks.expire(now) {
		r.System.Block(b.GetTenant(), b.GetUser(), time.Time{})
	}
}

// ownBlocks handles a request on blocksTopic. New blocks are on disk before it returns.
func (r *Registry) ownBlocks(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	if ask.GetChannels() {
		if r.Grants == nil {
			return &clusterv1.BlocksAnswer{}
		}
		return r.Grants.withdrawn.answerComparison(ask)
	}
	sessions := 0
	if len(ask.GetBlocks()) > 0 {
		sessions = r.applyBlocks(ask.GetBlocks())
		r.saveList(&r.blocks.blockList)
	}
	answer := r.blocks.answerComparison(ask)
	answer.Sessions = uint32(sessions)
	return answer
}

// Block keeps a user out of all nodes until the given time. It returns the number of
// closed connections, and the nodes that did not respond; they learn of the block later.
func (r *Registry) Block(ctx context.Context, tenant, user string, until time.Time) (sessions int, unanswered []string, err error) {
	r.blocking.Lock() // so that concurrent calls cannot exceed the limits
	b, err := r.blocks.newBlock(tenant, user, until, time.Now())
	if err == nil {
		sessions = r.enforceBlocks(r.blocks.merge([]*clusterv1.Block{b}, time.Now()))
	}
	r.blocking.Unlock()
	if err != nil {
		r.logOverflow(&r.blocks.blockList)
		return 0, nil, err
	}
	elsewhere, unanswered := r.sendBlock(ctx, b)
	return sessions + elsewhere + r.kickOlder(ctx, tenant, user, unanswered), unanswered, nil
}

// Unblock lets a user in again. It reports whether the user was blocked.
func (r *Registry) Unblock(ctx context.Context, tenant, user string) (blocked bool, unanswered []string) {
	b, blocked := r.blocks.newUnblock(tenant, user, time.Now())
	if b == nil {
		return false, nil
	}
	_, unanswered = r.sendBlock(ctx, b)
	return blocked, slices.DeleteFunc(unanswered, r.isOlder) // older nodes have no blocks
}

// sendBlock sends an entry to all nodes, including this one.
func (r *Registry) sendBlock(ctx context.Context, b *clusterv1.Block) (sessions int, unanswered []string) {
	answers, unanswered := askAll(ctx, r, r.nodes(), blocksTopic, &clusterv1.BlocksAsk{Blocks: []*clusterv1.Block{b}}, decode[*clusterv1.BlocksAnswer])
	for _, a := range answers {
		sessions += int(a.GetSessions())
	}
	return sessions, unanswered
}

// Blocked lists the blocked users of a tenant whose names follow after.
func (r *Registry) Blocked(tenant, after string, most int) (blocks []*clusterv1.Block, more bool) {
	return r.blocks.list(tenant, after, most, time.Now())
}
