package registry

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/ticks"
)

// A new entry is sent to all nodes at once. A node that missed it finds it by comparing
// its lists with those of another node.
const (
	// compareEvery is how often a node compares its lists with those of a random other node.
	compareEvery = 20 * time.Second
	// nodesToLearnFrom is how many nodes a node tries when it enters the ring.
	nodesToLearnFrom = 5
)

// lists returns the lists that this node keeps.
func (r *Registry) lists() []*blockList {
	if r.Grants == nil {
		return []*blockList{&r.blocks.blockList}
	}
	return []*blockList{&r.blocks.blockList, &r.Grants.withdrawn.blockList, &r.Grants.kicked.blockList}
}

// LoadLists reads the blocked users, revoked subscriptions and kicked sessions from the
// data directory. It logs files that cannot be read, and the node starts regardless.
func (r *Registry) LoadLists() {
	now := time.Now()
	check := func(path string, err error) {
		if err != nil {
			r.Logger.Warn("cannot read a stored access list completely; missing entries are restored only if another node has them", "path", path, "err", err)
		}
	}
	blocks, err := r.blocks.load(now)
	check(r.blocks.file.path, err)
	r.blocking.Lock()
	r.enforceBlocks(blocks)
	r.blocking.Unlock()
	if g := r.Grants; g != nil {
		check(g.withdrawn.file.path, g.withdrawn.load(now))
		check(g.kicked.file.path, g.kicked.load(now))
		check(r.snapshotPath(), r.loadKickSnapshot())
	}
}

// saveList writes the new entries of a list to disk. After an error the entries remain in
// force, and keepLists tries again.
func (r *Registry) saveList(l *blockList) {
	r.logOverflow(l)
	r.checkSaved(l.file.path, l.save())
}

func (r *Registry) checkSaved(path string, err error) {
	if err == nil {
		return
	}
	r.saveErrors.Add(1)
	now, last := time.Now().UnixMilli(), r.saveErrorLoggedMs.Load()
	if now-last >= time.Minute.Milliseconds() && r.saveErrorLoggedMs.CompareAndSwap(last, now) {
		r.Logger.Warn("cannot write an access list; recent blocks, revocations and kicks may be lost if the node restarts", "path", path, "err", err)
	}
}

func (r *Registry) logOverflow(l *blockList) {
	tenant := l.takeOverflow(time.Now())
	switch {
	case tenant == "":
	case l == &r.blocks.blockList:
		r.Logger.Warn("the list of blocked users is full; new blocks are rejected", "tenant", tenant)
	default:
		r.Logger.Warn("a revocation list is full; the tenant's older grants or resume tokens are rejected even if they were not revoked", "list", l.name, "tenant", tenant)
	}
}

// keepLists maintains the lists and compares them with those of other nodes, until ctx ends.
func (r *Registry) keepLists(ctx context.Context) {
	for now := range ticks.Each(ctx, compareEvery) {
		r.expireBlocks(now)
		if r.Grants != nil {
			r.Grants.extendRevocations(r.System, now)
		}
		if others := r.nodes()[1:]; len(others) > 0 {
			r.compareWith(ctx, others[rand.IntN(len(others))])
		}
		r.saveLists()
	}
	// Earlier releases expect one line for each entry, and read kicks from the snapshot.
	for _, l := range r.lists() {
		r.checkSaved(l.file.path, l.compact())
	}
	r.checkSaved(r.snapshotPath(), r.saveKickSnapshot())
}

func (r *Registry) saveLists() {
	for _, l := range r.lists() {
		r.saveList(l)
	}
}

// LearnLists fetches the entries that this node missed while it was not in the ring.
func (r *Registry) LearnLists(ctx context.Context) {
	defer r.saveLists()
	others := r.nodes()[1:]
	others = others[:min(len(others), nodesToLearnFrom)]
	for _, node := range others {
		if r.compareWith(ctx, node) {
			return
		}
	}
	if len(others) > 0 && !r.learnKickSnapshots(ctx, others) {
		r.Logger.Info("no other node sent its blocks, revocations and kicks; this node will ask again", "asked", others)
	}
}

// compareWith merges the lists of another node, and reports whether it received all of them.
func (r *Registry) compareWith(ctx context.Context, node string) bool {
	ok := r.compareList(ctx, node, blocksTopic, &clusterv1.BlocksAsk{Digest: r.blocks.digest()}, func(blocks []*clusterv1.Block) { r.applyBlocks(blocks) })
	if !ok || r.Grants == nil {
		return ok
	}
	ask := &clusterv1.BlocksAsk{Channels: true, Digest: r.Grants.withdrawn.digest()}
	return r.compareList(ctx, node, blocksTopic, ask, func(blocks []*clusterv1.Block) { r.applyMissedRevocations(ctx, blocks) }) &&
		r.compareList(ctx, node, kicksTopic, &clusterv1.BlocksAsk{Digest: r.Grants.kicked.digest()}, r.applyMissedKicks)
}

// compareList fetches one list of another node page by page, unless its digest is that in ask.
func (r *Registry) compareList(ctx context.Context, node, topic string, ask *clusterv1.BlocksAsk, apply func([]*clusterv1.Block)) bool {
	for {
		answers, _ := askAll(ctx, r, []string{node}, topic, ask, decode[*clusterv1.BlocksAnswer])
		answer := answers[node]
		if answer == nil {
			return false
		}
		blocks := answer.GetBlocks()
		apply(blocks)
		if !answer.GetMore() || len(blocks) == 0 {
			return true
		}
		ask.After = keyOfBlock(blocks[len(blocks)-1])
	}
}

// answerComparison returns a page of the list if the requesting node has a different list.
func (l *blockList) answerComparison(ask *clusterv1.BlocksAsk) *clusterv1.BlocksAnswer {
	answer := &clusterv1.BlocksAnswer{}
	if len(ask.GetDigest()) > 0 && !bytes.Equal(ask.GetDigest(), l.digest()) {
		answer.Blocks, answer.More = l.page(ask.GetAfter())
	}
	return answer
}

// Stats describes the lists of one node.
type Stats struct {
	Blocks, Revocations, Kicks int    // entries
	BlocksRejected             uint64 // blocks for which there was no room
	RevocationsReplaced        uint64 // recent revocations and kicks that a cutoff replaced
	SaveErrors                 uint64 // failed writes
}

// Stats returns the current sizes and counters.
func (r *Registry) Stats() Stats {
	s := Stats{SaveErrors: r.saveErrors.Load()}
	s.Blocks, s.BlocksRejected = r.blocks.counts()
	if r.Grants != nil {
		var revocations, kicks uint64
		s.Revocations, revocations = r.Grants.withdrawn.counts()
		s.Kicks, kicks = r.Grants.kicked.counts()
		s.RevocationsReplaced = revocations + kicks
	}
	return s
}
