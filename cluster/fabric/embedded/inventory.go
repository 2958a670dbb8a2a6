package embedded

import (
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/streams"
)

// inventoryRanges limits the ranges of an inventory. A stream with fewer sequence numbers is compared exactly.
const inventoryRanges = 4096

// takeInventory counts the replica's messages.
func (r Replica) takeInventory() (*streams.Inventory, error) {
	state, err := r.replicatedState()
	if err != nil {
		return nil, err
	}
	v := &streams.Inventory{First: max(state.FirstSeq, 1), Last: state.LastSeq, Width: 1}
	if v.First <= v.Last {
		v.Width = (v.Last-v.First)/inventoryRanges + 1
	}
	v.Counts = countRanges(state, v, 0)
	if age := r.config().MaxAge; age > 0 {
		v.ExpiredAt = time.Now().Add(-age).UnixNano()
	}
	return v, nil
}

// countMissing returns how many of this replica's messages another replica's inventory lacks. A message that this
// replica still has was also present in each earlier state that had reached it, so the result is 0 for a complete
// replica. It is nil if this replica is behind the inventory, or the inventory is invalid.
func (r Replica) countMissing(theirs *streams.Inventory) *uint64 {
	state, err := r.replicatedState()
	if err != nil || state.LastSeq < theirs.Last || !isValidInventory(theirs) {
		return nil
	}
	from := max(state.FirstSeq, 1)
	if theirs.ExpiredAt != 0 {
		from = max(from, r.store.GetSeqFromTime(time.Unix(0, theirs.ExpiredAt)))
	}
	var missing uint64
	if from < theirs.First {
		before := &streams.Inventory{First: from, Last: min(theirs.First-1, theirs.Last), Width: theirs.First}
		for _, n := range countRanges(state, before, from) {
			missing += n
		}
	}
	for i, n := range countRanges(state, theirs, from) {
		missing += n - min(n, theirs.Counts[i])
	}
	return &missing
}

func isValidInventory(v *streams.Inventory) bool {
	return v.Width > 0 && v.First > 0 && uint64(len(v.Counts)) == rangesOf(v)
}

func rangesOf(v *streams.Inventory) uint64 {
	if v.First > v.Last {
		return 0
	}
	return (v.Last-v.First)/v.Width + 1
}

// replicatedState returns the sequence numbers that the replica has, without reading any message.
func (r Replica) replicatedState() (*server.StreamReplicatedState, error) {
	encoded, err := r.store.EncodedStreamState(0, false)
	if err != nil {
		return nil, err
	}
	return server.DecodeStreamState(encoded)
}

// countRanges counts the messages of a state in the ranges of layout. It omits the messages before from.
func countRanges(state *server.StreamReplicatedState, layout *streams.Inventory, from uint64) []uint64 {
	counts := make([]uint64, rangesOf(layout))
	lowest, highest := max(from, state.FirstSeq, layout.First), min(state.LastSeq, layout.Last)
	each := func(first, last uint64, apply func(count *uint64, n uint64)) {
		for first, last = max(first, lowest), min(last, highest); first <= last; {
			n := min(last-first+1, layout.Width-(first-layout.First)%layout.Width)
			apply(&counts[(first-layout.First)/layout.Width], n)
			first += n
		}
	}
	each(lowest, highest, func(count *uint64, n uint64) { *count += n })
	remove := func(count *uint64, n uint64) { *count -= min(*count, n) }
	for _, block := range state.Deleted {
		if run, isRun := block.(*server.DeleteRange); isRun && run.Num > 0 {
			each(run.First, run.First+run.Num-1, remove)
			continue
		}
		block.Range(func(seq uint64) bool {
			each(seq, seq, remove)
			return true
		})
	}
	return counts
}
