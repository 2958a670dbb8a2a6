package placement

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

// offlineDir provides access to a Raft directory while raft is not running.
type offlineDir struct {
	dir   string
	log   *store
	snaps *raft.FileSnapshotStore // nil if there is no snapshots directory
	list  []*raft.SnapshotMeta    // newest first
}

// readDir opens a Raft directory read-only. It returns ErrNoState if there is no log.
func readDir(dir string) (*offlineDir, error) {
	log, err := readStore(filepath.Join(dir, logFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w in %s; specify the raft directory of a voter", ErrNoState, dir)
	}
	if err != nil {
		return nil, err
	}
	d := &offlineDir{dir: dir, log: log}
	if _, err := os.Stat(filepath.Join(dir, "snapshots")); err != nil {
		return d, nil // do not open the snapshot store, because that would create the missing directory
	}
	if err := d.openSnapshots(); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return d, nil
}

func (d *offlineDir) openSnapshots() (err error) {
	quiet := newRaftLog(conditions.NewLog(slog.New(slog.DiscardHandler)))
	if d.snaps, err = raft.NewFileSnapshotStoreWithLogger(d.dir, keepSnapshots, quiet); err == nil {
		d.list, err = d.snaps.List()
	}
	if err != nil {
		return fmt.Errorf("placement: open snapshots in %s: %w", d.dir, err)
	}
	return nil
}

// replayState is the result of replaying the log up to an index.
type replayState struct {
	index, term  uint64
	state        *clusterv1.State
	members      raft.Configuration
	membersIndex uint64 // log index of the Raft configuration stored in the "members" field
	snapshot     uint64 // index of the snapshot that the replay started from; 0 if none
}

// replayTo loads the newest snapshot and replays the log up to the given index. If the
// snapshot is already past that index, the result is the snapshot's state.
func (d *offlineDir) replayTo(index uint64) (*replayState, error) {
	h, err := d.loadSnapshot()
	if err != nil {
		return nil, err
	}
	for h.index < index {
		entry, err := d.entry(h.index + 1)
		if err != nil {
			return nil, err
		}
		if err := h.apply(entry); err != nil {
			return nil, fmt.Errorf("placement: replay %s: %w", d.dir, err)
		}
	}
	return h, nil
}

func (d *offlineDir) entry(index uint64) (*raft.Log, error) {
	entry := &raft.Log{}
	if err := d.log.GetLog(index, entry); err != nil {
		return nil, fmt.Errorf("placement: read entry %d in %s: %w", index, d.dir, err)
	}
	return entry, nil
}

// apply applies one committed entry. It returns an error in the cases where a running voter
// would panic.
func (h *replayState) apply(entry *raft.Log) (err error) {
	defer func() {
		if halt := recover(); halt != nil {
			err = fmt.Errorf("%v", halt)
		}
	}()
	h.index, h.term = entry.Index, entry.Term
	switch entry.Type {
	case raft.LogConfiguration:
		h.members, h.membersIndex = raft.DecodeConfiguration(entry.Data), entry.Index
	case raft.LogCommand:
		h.state, _ = ring.Apply(h.state, entry.Index, entry.Term, decodeCommand(entry))
	}
	return nil
}

// loadSnapshot returns the newest readable snapshot, or an empty state if there are no
// snapshots.
func (d *offlineDir) loadSnapshot() (*replayState, error) {
	for _, meta := range d.list {
		_, from, err := d.snaps.Open(meta.ID)
		if err != nil {
			continue
		}
		state, err := ring.ReadSnapshot(from)
		if err = errors.Join(err, from.Close()); err == nil {
			return &replayState{index: meta.Index, term: meta.Term, state: state, members: meta.Configuration,
				membersIndex: meta.ConfigurationIndex, snapshot: meta.Index}, nil
		}
	}
	if len(d.list) > 0 {
		return nil, &CorruptError{Path: filepath.Join(d.dir, "snapshots"), Reason: "none of the snapshots can be read"}
	}
	return &replayState{state: &clusterv1.State{}}, nil
}

// writeCheckpoint writes a snapshot at the commit index. As a result, View returns the last
// committed state as soon as the member starts, even without a quorum.
//
// raft.Config.RestoreCommittedLogs is meant to have the same effect, but it has two bugs in
// raft 1.8.0. First, raft ignores the configurations that it replays, because NewRaft scans
// from lastApplied+1. The voter then has an empty member list and never starts an election,
// so three voters that restart together never elect a leader. Second, raft blocks forever
// if it has to replay more than 128 batches, because no goroutine is reading the batches
// from the channel yet.
//
// With a snapshot at the commit index, there is nothing to replay, which avoids both bugs.
// RestoreCommittedLogs stays enabled because raft does not store the commit index without
// it.
func writeCheckpoint(dir string, log *store, snaps *raft.FileSnapshotStore) error {
	committed, err := log.GetCommitIndex()
	if err != nil {
		return err
	}
	list, err := snaps.List()
	if err != nil {
		return fmt.Errorf("placement: list snapshots in %s: %w", dir, err)
	}
	d := &offlineDir{dir: dir, log: log, snaps: snaps, list: list}
	h, err := d.replayTo(committed)
	if err != nil {
		return err
	}
	if h.index == h.snapshot {
		return nil
	}
	_, nowhere := raft.NewInmemTransport("") // this transport is only used to encode addresses
	sink, err := snaps.Create(raft.SnapshotVersionMax, h.index, h.term, h.members, h.membersIndex, nowhere)
	if err != nil {
		return fmt.Errorf("placement: checkpoint in %s: %w", dir, err)
	}
	return fsmSnapshot{h.state}.Persist(sink)
}
