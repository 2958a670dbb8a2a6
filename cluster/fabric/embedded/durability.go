package embedded

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/cluster/fabric/diskprobe"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	// serverSyncInterval is the shortest interval of nats-server's own sync, which also compacts files, syncs the
	// index of every idle stream, and blocks a stream's writers while the disk works. syncLoop does the frequent syncs.
	serverSyncInterval = 2 * time.Minute
	// fullSyncInterval is how often syncLoop also examines the streams that seem unchanged.
	fullSyncInterval = time.Minute
)

// durability keeps the store's marker true to the state of its files.
type durability struct {
	marker *marker // immutable after openDurability; nil in a conversion, which syncs its own files

	mu     sync.Mutex
	syncer *syncer // guarded by mu; nil after closeDurability
}

// openDurability must be called before the server writes to the store.
func (e *Server) openDurability() {
	d := &e.durability
	d.marker, d.syncer = readMarker(e.store), newSyncer(e.store.dir)
	if d.marker.isNew {
		e.log.Warn("the NATS store may lack its latest writes, because the machine lost power or the store is "+
			"a copy; checking the streams", "dir", e.store.dir)
		// An index that was saved for an empty file also matches a file whose end is zeroed, and hides its records.
		e.discardIndexes(blockDirs + "/" + indexName)
	}
	_ = d.marker.save(false) // a node must start on a full disk; syncLoop retries, and reports the error
}

// closeDurability must be called after the server has stopped.
func (e *Server) closeDurability() {
	d := &e.durability
	if err := d.sync((*syncer).syncAll, true); err != nil {
		e.log.Warn("cannot sync the NATS store; if the machine restarts, clients may be told of a gap", "err", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.syncer = nil
}

// sync calls run and updates the marker. staysSynced states that no unsynced write can follow.
func (d *durability) sync(run func(*syncer) error, staysSynced bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.syncer == nil {
		return nil
	}
	err := run(d.syncer)
	return errors.Join(err, d.marker.save(staysSynced && err == nil))
}

// syncLoop syncs the store once per Config.SyncInterval, until ctx is canceled. If the server syncs every
// write, the loop is needed only for the writes of the previous process, and for the marker.
func (e *Server) syncLoop(ctx context.Context) {
	failing := e.log.New(conditions.Kind{
		Began: "cannot sync the NATS store to the disk; a power loss may lose more than nats.sync_interval allows",
		Over:  "the NATS store is synced to the disk again",
		Grace: conditions.DefaultGrace,
	})
	isAlways, interval := e.cfg.SyncInterval == 0, e.cfg.SyncInterval
	if isAlways {
		interval = time.Second
	}
	var changes changeWatch
	var fullAt time.Time
	for now := range ticks.Each(ctx, interval) {
		err := e.durability.sync(func(s *syncer) (err error) {
			switch {
			case fullAt.IsZero() || !isAlways && now.Sub(fullAt) >= fullSyncInterval:
				fullAt, err = now, s.syncAll()
			case !isAlways && e.running.Load():
				err = s.syncDirs(changes.next(e.progress()))
			}
			if err != nil {
				fullAt = time.Time{}
			}
			return err
		}, isAlways)
		failing.Report(err)
		e.noteSyncError(err)
	}
}

func (e *Server) noteSyncError(err error) {
	if diskprobe.IsFault(err) && !errors.Is(err, syscall.ENOSPC) { // diskLoop knows whether the disk is full
		e.disk.recordFailure(err)
	}
}

// progress returns a value for the directory of each stream and Raft group that changes when it is written.
func (e *Server) progress() map[string][2]uint64 {
	all := map[string][2]uint64{}
	for name, stream := range listStreams(e.server.GlobalAccount()) {
		if store := stream.Store(); store != nil && store.Type() == server.FileStorage {
			var state server.StreamState
			store.FastState(&state)
			all[filepath.Dir(e.store.streamBlocksDir(name))] = [2]uint64{state.LastSeq, state.Msgs}
		}
	}
	if e.clustered {
		for name, group := range raftGroups(e.server) {
			index, _, _ := group.Progress()
			all[e.store.groupDir(name)] = [2]uint64{index, group.Term()}
		}
	}
	return all
}

// A changeWatch selects the directories to sync, so that an idle stream costs no system call.
type changeWatch struct{ last, beforeLast map[string][2]uint64 }

// next returns a directory twice after each change, because a replicated stream writes its files in the background.
func (w *changeWatch) next(now map[string][2]uint64) (dirs []string) {
	for dir, progress := range now {
		if old, isKnown := w.beforeLast[dir]; !isKnown || old != progress || w.last[dir] != progress {
			dirs = append(dirs, dir)
		}
	}
	w.last, w.beforeLast = now, w.last
	return dirs
}
