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
	Stopped     bool   // JetStream is stopped because the disk does not work
	Compactions uint64 // the number of compactions that hawser has started
	Err         error  // why a stream cannot be measured
}

// storageWatch is the state of StorageLoop.
type storageWatch struct {
	ownerOf func(stream string) string
	streams map[string]*watchedStream // by name
	last    Storage
}

// watchedStream is the state of StorageLoop for one stream.
type watchedStream struct {
	replica   Replica // distinguishes the stream from an earlier one with the same name
	meter     meter
	budget    budget
	footprint Footprint
}

// StorageLoop measures and compacts the streams until ctx is canceled, and passes each result to
// report. It is separate from diskLoop because a measurement waits while a file is being synced.
// The ownerOf function returns the value of Footprint.Owner.
func (e *Server) StorageLoop(
	ctx context.Context,
	ownerOf func(stream string) string,
	report func(*Storage, time.Time),
) {
	if e == nil || e.store == nil {
		return
	}
	w := storageWatch{ownerOf: ownerOf}
	for now := range ticks.Each(ctx, diskEvery) {
		if !e.running.Load() {
			continue
		}
		isHalted := e.disk.halted.Load()
		isMeasured := e.checkStorage(&w, now)
		isHalted = isHalted || e.disk.halted.Load() // before or after the measurement
		w.last.Stopped = !isMeasured && isHalted
		report(new(w.last), now)
	}
}

// checkStorage reports whether JetStream is running.
func (e *Server) checkStorage(w *storageWatch, now time.Time) bool {
	if !e.listsAllStreams() {
		w.streams = nil // each stream starts with a new budget
		return false
	}
	all := fileStreams(e.server)
	if !e.listsAllStreams() {
		return false
	}
	w.last.Err = nil
	space, _ := SpaceOf(e.store.dir) // the zero value is never low
	streams, footprints := make(map[string]*watchedStream, len(all)), make([]Footprint, len(all))
	for i := range all {
		s := w.streams[all[i].Name]
		if s == nil || s.replica != all[i].replica {
			s = &watchedStream{replica: all[i].replica}
		}
		w.last.Err = cmp.Or(w.last.Err, e.measureStream(s, &all[i].StreamDetail, space, now))
		s.footprint.Owner = w.ownerOf(all[i].Name)
		streams[all[i].Name], footprints[i] = s, s.footprint
	}
	limitOwners(footprints, space)
	w.streams, w.last.Streams = streams, footprints
	w.startCompactions(e.server.GlobalAccount(), now)
	e.disk.footprints.Store(&footprints)
	return true
}

// listsAllStreams reports whether JetStream is running, and is neither starting nor stopping.
func (e *Server) listsAllStreams() bool {
	return e.server.JetStreamEnabled() && !e.disk.starting.Load()
}

// measureStream updates the footprint and the budget of a stream.
func (e *Server) measureStream(s *watchedStream, detail *server.StreamDetail, space Space, now time.Time) (err error) {
	// The budget needs the sizes from after a compaction, so its end is checked before they are measured.
	isSyncing := false
	if s.budget.compacting {
		isSyncing = findFileStore(e.server.GlobalAccount(), detail.Name).isSyncing()
	}
	s.footprint, err = s.meter.measure(e.store, detail, s.budget.compacting, now)
	s.budget.update(&s.footprint, isSyncing, space)
	return err
}

// startCompactions starts with the streams that have the most to gain.
func (w *storageWatch) startCompactions(account *server.Account, now time.Time) {
	room := maxCompactions
	var due []*watchedStream
	for _, f := range w.last.Streams {
		if s := w.streams[f.Stream]; s.budget.compacting {
			room--
		} else if s.budget.wantsCompaction(&s.footprint, now) {
			due = append(due, s)
		}
	}
	slices.SortStableFunc(due, func(a, b *watchedStream) int {
		return cmp.Compare(b.footprint.compactableBytes, a.footprint.compactableBytes)
	})
	for _, s := range due {
		if room == 0 {
			return
		}
		if files := findFileStore(account, s.footprint.Stream); !files.isSyncing() {
			s.budget.beginCompaction(&s.footprint, now)
			files.compact()
			w.last.Compactions++
			room--
		}
	}
}
