package embedded

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/proto/support/ticks"
)

// maxCompactions is the number of streams that are compacted at once. Each takes up to 16 MiB of
// memory.
const maxCompactions = 16

// Storage describes the streams that a server stores on disk. It must not be modified.
type Storage struct {
	// Streams is sorted by name. While JetStream is stopped, it holds the last measurement.
	Streams     []Footprint
	Stopped     bool   // JetStream is stopped because the disk is full
	Compactions uint64 // the number of compactions that hawser has started
	Err         error  // why the streams cannot be measured
}

// storageWatch is the state of StorageLoop.
type storageWatch struct {
	stores  fileStores
	ownerOf func(stream string) string
	budgets map[server.StreamStore]*budget
	last    Storage
}

// StorageLoop measures and compacts the streams until ctx is canceled, and passes each result to
// report. It is separate from diskLoop because a measurement waits while a file is being synced.
// The ownerOf function returns the value of Footprint.Owner.
func (e *Server) StorageLoop(ctx context.Context, ownerOf func(stream string) string, report func(*Storage, time.Time)) {
	if e == nil || e.store == nil {
		return
	}
	w := storageWatch{stores: fileStores{streamFields: e.streamFields}, ownerOf: ownerOf}
	for now := range ticks.Each(ctx, diskEvery) {
		if !e.running.Load() {
			continue
		}
		isFull := e.disk.full.Load()
		w.last.Stopped = !e.checkStorage(&w, now) && (isFull || e.disk.full.Load())
		report(new(w.last), now)
	}
}

// checkStorage reports whether JetStream is running.
func (e *Server) checkStorage(w *storageWatch, now time.Time) bool {
	if !e.server.JetStreamEnabled() {
		return false
	}
	all, err := w.stores.measure(e.server.GlobalAccount())
	if w.last.Err = err; err != nil || !e.server.JetStreamEnabled() { // a server that is stopping lists only some streams
		return e.server.JetStreamEnabled()
	}
	space, _ := SpaceOf(e.store.dir) // the zero value is never low
	budgets, footprints := make(map[server.StreamStore]*budget, len(all)), make([]Footprint, len(all))
	for i := range all {
		m := &all[i]
		if budgets[m.store] = w.budgets[m.store]; budgets[m.store] == nil {
			budgets[m.store] = new(budget)
		}
		m.Owner = w.ownerOf(m.Stream)
		budgets[m.store].update(&m.Footprint, m.isSyncing, space)
		footprints[i] = m.Footprint
	}
	limitOwners(footprints, space)
	w.budgets, w.last.Streams = budgets, footprints
	w.startCompactions(all, now)
	e.disk.footprints.Store(&footprints)
	return true
}

// startCompactions starts with the streams that have the most to gain. It modifies all.
func (w *storageWatch) startCompactions(all []measuredStore, now time.Time) {
	room := maxCompactions
	due := slices.DeleteFunc(all, func(m measuredStore) bool {
		b := w.budgets[m.store]
		if b.compacting {
			room--
		}
		return m.isSyncing || !b.wantsCompaction(&m.Footprint, now)
	})
	slices.SortStableFunc(due, func(a, b measuredStore) int { return cmp.Compare(b.compactableBytes, a.compactableBytes) })
	for _, m := range due[:min(len(due), room)] {
		w.budgets[m.store].beginCompaction(&m.Footprint, now)
		w.stores.compact(m.store)
		w.last.Compactions++
	}
}
