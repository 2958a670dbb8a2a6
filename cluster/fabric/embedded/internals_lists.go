package embedded

import (
	"cmp"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/embedded/private"
)

// To name a publication's predecessor, a stream's leader needs the list of subjects of that message's block. nats-server
// builds a list while all writes wait, and keeps it for two minutes after its last use, however many there are. This
// file keeps lists by size instead of by time, and also on followers, so that a new leader has them.

const (
	// ListedSubjectBytes is the heap of one entry in a block's list of subjects.
	ListedSubjectBytes = 70

	listTime = 2 * time.Minute // defaultFssExpiration in nats-server
	// A list that is kept counts as unused for keptListAge, so that the lists in real use come first.
	keptListAge = listTime / 2
	// listTick is how often the lists are counted while no blocks are being loaded.
	listTick = 10 * time.Second
)

// A subjectList describes the list of a block that has been written or read within listTime.
type subjectList struct {
	block  any
	usedAt int64 // nanoseconds since 1970
	bytes  uint64
}

// trimLists keeps the most recently used lists of the history streams up to half of the limit, and makes the server
// drop those beyond the limit. It returns their estimated size before that.
func trimLists(replicas map[string]Replica, limit uint64, now time.Time) (bytes uint64) {
	var lists []subjectList
	for _, r := range replicas {
		lists = r.appendLists(lists, now)
	}
	keptAt := now.Add(-keptListAge).UnixNano()
	slices.SortStableFunc(lists, func(a, b subjectList) int { return cmp.Compare(b.usedAt, a.usedAt) })
	for _, l := range lists {
		switch bytes += l.bytes; {
		case bytes > limit:
			expireBlock(l.block, private.BlockReadAt, private.BlockListUsedAt)
		case bytes <= limit/2 && l.usedAt < keptAt:
			mu := private.BlockLock.Of(l.block)
			mu.Lock()
			*private.BlockListUsedAt.Of(l.block) = max(*private.BlockListUsedAt.Of(l.block), keptAt)
			mu.Unlock()
		}
	}
	return bytes
}

// appendLists starts with the newest block, and omits the one that is being written.
func (r Replica) appendLists(lists []subjectList, now time.Time) []subjectList {
	if r.store.Type() != server.FileStorage {
		return lists
	}
	if cfg := r.config(); cfg.RePublish == nil || !cfg.DenyPurge {
		return lists
	}
	state := r.state()
	defer lockForReading(r.store, private.StoreLock)()
	blocks, oldest := private.StoreBlocks.Of(r.store), now.Add(-listTime).UnixNano()
	for i := blocks.Len() - 2; i >= 0; i-- {
		block, before := blocks.Index(i).Pointer(), max(state.FirstSeq, 1)-1
		if i > 0 {
			before = lastSeqOf(blocks.Index(i - 1).Pointer())
		}
		mu := private.BlockLock.Of(block)
		if !mu.TryRLock() { // the block is in use
			continue
		}
		if usedAt := *private.BlockListUsedAt.Of(block); usedAt > oldest {
			subjects := min(max(lastSeqOf(block), before)-before, uint64(state.NumSubjects), *private.BlockBytes.Of(block)/recordOverhead)
			lists = append(lists, subjectList{block, usedAt, subjects * ListedSubjectBytes})
		}
		mu.RUnlock()
	}
	return lists
}
