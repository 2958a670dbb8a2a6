package journal

import (
	"context"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/wakeup"
)

// stateChanges is one batch's share of a call to RecordStateChanges.
type stateChanges struct {
	entries []*clusterv1.JournalStateChange
	written chan struct{} // closed by writeLoop
}

// RecordStateChanges blocks until the entries have been written or ctx is done. After an error, some
// of them may have been written. Calls must not overlap.
func (j *Journal) RecordStateChanges(ctx context.Context, entries []*clusterv1.JournalStateChange) error {
	defer j.setStateChanges(nil)
	for part := range slices.Chunk(entries, journalBatch) {
		next := &stateChanges{entries: part, written: make(chan struct{})}
		j.setStateChanges(next)
		wakeup.Send(j.kick)
		select {
		case <-next.written:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (j *Journal) setStateChanges(next *stateChanges) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.states = next
}

// list returns the entries, or nil if s is nil.
func (s *stateChanges) list() []*clusterv1.JournalStateChange {
	if s == nil {
		return nil
	}
	return s.entries
}
