package access

import (
	"context"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
)

// Export returns all entries of the lists, for a backup.
func (a *Lists) Export() (blocks, revocations, kicks []*clusterv1.Block) {
	if blocks = a.blocks.entries(); a.Grants != nil {
		revocations, kicks = a.Grants.revoked.entries(), a.Grants.kicked.entries()
		for _, b := range a.Grants.tokens.entries() {
			b.Tokens, revocations = true, append(revocations, b)
		}
	}
	return blocks, revocations, kicks
}

func (l *blockList) entries() (all []*clusterv1.Block) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for tenant, t := range l.tenants {
		for key, e := range t.byKey {
			all = append(all, blockOf(tenant, key, e))
		}
	}
	return all
}

// Import merges the entries from a backup, enforces them and writes them to disk. Newer entries
// take precedence, so a block that was lifted after the backup stays lifted.
func (a *Lists) Import(ctx context.Context, blocks, revocations, kicks []*clusterv1.Block) {
	defer a.Save()
	a.Gate.Run(func() {
		a.applyBlocks(blocks)
		if a.Grants != nil {
			a.applyMissedRevocations(ctx, slices.DeleteFunc(slices.Clone(revocations), (*clusterv1.Block).GetTokens))
			isGrant := func(b *clusterv1.Block) bool { return !b.GetTokens() }
			a.applyMissedTokens(ctx, slices.DeleteFunc(slices.Clone(revocations), isGrant))
			a.applyMissedKicks(ctx, kicks)
		}
	})
}

// SyncWith merges the lists of the given node and writes them to disk. It reports whether all lists
// were received.
func (a *Lists) SyncWith(ctx context.Context, peers Peers, node string) bool {
	defer a.Save()
	_, err := a.Fetch(ctx, peers, node)
	return err == nil
}
