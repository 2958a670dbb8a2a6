package embedded

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/embedded/private"
	"hawser/proto/support/memlimit"
	"hawser/proto/support/ticks"
)

// nats-server keeps each block that it has loaded for ten seconds, however many there are. The garbage collector
// needs several cycles to free one sooner, so publications on quiet channels could hold a node at its memory limit.

const (
	blockCacheTime = 10 * time.Second // defaultCacheBufferExpiration in nats-server
	// The blocks are counted once per calmCacheTick, and once per busyCacheTick while half of the limit is in use.
	calmCacheTick, busyCacheTick = time.Second, 100 * time.Millisecond
)

// A loadedBlock is a block that the server has read within blockCacheTime.
type loadedBlock struct {
	block  any
	readAt int64 // nanoseconds since 1970
	bytes  uint64
}

// cacheLoop limits the memory of the blocks that the server has loaded, and of their lists of subjects.
func (e *Server) cacheLoop(ctx context.Context) {
	limit, listLimit := uint64(memlimit.LoadedBlocks.Bytes()), uint64(memlimit.SubjectLists.Bytes())
	var listedAt time.Time
	for tick := calmCacheTick; ticks.Sleep(ctx, ticks.Within(tick)); {
		if tick = calmCacheTick; !e.running.Load() {
			continue
		}
		replicas := listReplicas(e.server)
		loaded := trimBlocks(replicas, limit)
		if loaded > limit/2 {
			tick = busyCacheTick
		}
		if age := time.Since(listedAt); age >= listTick || loaded > 0 && age >= calmCacheTick {
			listedAt = time.Now()
			trimLists(replicas, listLimit, listedAt)
		}
	}
}

// trimBlocks makes the server drop the blocks beyond the limit that it has not read for longest. It returns the
// size of the loaded blocks before that.
func trimBlocks(replicas map[string]Replica, limit uint64) (bytes uint64) {
	var loaded []loadedBlock
	for _, r := range replicas {
		loaded = r.appendLoaded(loaded)
	}
	slices.SortFunc(loaded, func(a, b loadedBlock) int { return cmp.Compare(b.readAt, a.readAt) })
	for _, b := range loaded {
		bytes += b.bytes
		if bytes > limit {
			expireBlock(b.block, private.BlockReadAt) // its list of subjects remains, and spares the next publication the load
		}
	}
	return bytes
}

// appendLoaded omits the first and the last block, which every write to a full stream needs.
func (r Replica) appendLoaded(loaded []loadedBlock) []loadedBlock {
	if r.store.Type() != server.FileStorage {
		return loaded
	}
	defer lockForReading(r.store, private.StoreLock)()
	blocks, oldest := private.StoreBlocks.Of(r.store), time.Now().Add(-blockCacheTime).UnixNano()
	for i := 1; i < blocks.Len()-1; i++ {
		block := blocks.Index(i).Pointer()
		mu := private.BlockLock.Of(block)
		if !mu.TryRLock() { // the block is in use
			continue
		}
		if readAt := *private.BlockReadAt.Of(block); readAt > oldest {
			loaded = append(loaded, loadedBlock{block, readAt, *private.BlockBytes.Of(block)})
		}
		mu.RUnlock()
	}
	return loaded
}

// expireBlock clears the given times of a block's last use, and starts the server's own expiry of its caches.
func expireBlock(block any, times ...private.Field[int64]) {
	mu := private.BlockLock.Of(block)
	mu.Lock()
	defer mu.Unlock()
	for _, usedAt := range times {
		*usedAt.Of(block) = 0
	}
	if timer := *private.BlockCacheTimer.Of(block); timer != nil {
		timer.Reset(0)
	}
}
