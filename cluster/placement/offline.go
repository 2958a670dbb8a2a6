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

// offline is a data directory without a running raft.
type offline struct {
	dir   string
	log   *store
	snaps *raft.FileSnapshotStore // nil if there never was one
	list  []*raft.SnapshotMeta    // newest first
}

// readDir opens a directory for reading; ErrNoState if there is no log.
func readDir(dir string) (*offline, error) {
	log, err := readStore(filepath.Join(dir, logFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %s", ErrNoState, dir)
	}
	if err != nil {
		return nil, err
	}
	d := &offline{dir: dir, log: log}
	if _, err := os.Stat(filepath.Join(dir, "snapshots")); err != nil {
		return d, nil // and do not make it
	}
	if err := d.openSnapshots(); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return d, nil
}

func (d *offline) openSnapshots() (err error) {
	quiet := newRaftLog(conditions.NewLog(slog.New(slog.DiscardHandler)))
	if d.snaps, err = raft.NewFileSnapshotStoreWithLogger(d.dir, keepSnapshots, quiet); err == nil {
		d.list, err = d.snaps.List()
	}
	if err != nil {
		return fmt.Errorf("placement: open snapshots in %s: %w", d.dir, err)
	}
	return nil
}

// history is what a log comes to at an index.
type history struct {
	index, term  uint64
	state        *clusterv1.State
	members      raft.Configuration
	membersIndex uint64 // where members was decided
	snapshot     uint64 // index of the snapshot it began with; 0 without
}

// historyTo replays the newest snapshot and the log up to index, or to the
// snapshot if that is beyond it.
func (d *offline) historyTo(index uint64) (*history, error) {
	h, err := d.base()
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

func (d *offline) entry(index uint64) (*raft.Log, error) {
	entry := &raft.Log{}
	if err := d.log.GetLog(index, entry); err != nil {
		return nil, fmt.Errorf("placement: entry %d of %s: %w", index, d.dir, err)
	}
	return entry, nil
}

// apply takes one committed entry. What would halt a voter is an error here.
func (h *history) apply(entry *raft.Log) (err error) {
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

// base is the newest snapshot that can be read, or an empty state.
func (d *offline) base() (*history, error) {
	for _, meta := range d.list {
		_, from, err := d.snaps.Open(meta.ID)
		if err != nil {
			continue
		}
		state, err := ring.ReadSnapshot(from)
		if err = errors.Join(err, from.Close()); err == nil {
			return &history{index: meta.Index, term: meta.Term, state: state, members: meta.Configuration,
				membersIndex: meta.ConfigurationIndex, snapshot: meta.Index}, nil
		}
	}
	if len(d.list) > 0 {
		return nil, &CorruptError{Path: filepath.Join(d.dir, "snapshots"), Reason: "none of the snapshots can be read"}
	}
	return &history{state: &clusterv1.State{}}, nil
}

// checkpoint makes a snapshot of everything that this member knows to be committed, so
// that View has it as soon as the member starts, alone or not.
//
// raft.Config.RestoreCommittedLogs is meant for that, and in raft 1.8.0 has two faults.
// It does not take over the configurations that it replays: the voter then has no
// members and stands for no election, and three that restart at once never elect a
// leader (NewRaft scans from lastApplied+1). And with more than 128 batches it never
// returns, as no goroutine reads the channel yet. With a snapshot at the commit index
// it has nothing left to replay. The option stays on, as only then raft stages the
// commit index.
func checkpoint(dir string, log *store, snaps *raft.FileSnapshotStore) error {
	committed, err := log.GetCommitIndex()
	if err != nil {
		return err
	}
	list, err := snaps.List()
	if err != nil {
		return fmt.Errorf("placement: list snapshots in %s: %w", dir, err)
	}
	d := &offline{dir: dir, log: log, snaps: snaps, list: list}
	h, err := d.historyTo(committed)
	if err != nil {
		return err
	}
	if h.index == h.snapshot {
		return nil
	}
	_, nowhere := raft.NewInmemTransport("") // only names addresses
	sink, err := snaps.Create(raft.SnapshotVersionMax, h.index, h.term, h.members, h.membersIndex, nowhere)
	if err != nil {
		return fmt.Errorf("placement: checkpoint in %s: %w", dir, err)
	}
	return fsmSnapshot{h.state}.Persist(sink)
}
