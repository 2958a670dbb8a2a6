package placement

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Report describes the contents of a Raft directory. Operators use it to choose which
// surviving voter to recover. The voter with the highest LastTerm has the most complete
// log. If several voters have the same LastTerm, the one with the highest LastIndex does.
type Report struct {
	Dir         string           `json:"dir"`
	ClusterID   string           `json:"cluster_id"`
	Term        uint64           `json:"term"`         // the voter's current Raft term
	VotedFor    string           `json:"voted_for"`    // the candidate that the voter last voted for
	FirstIndex  uint64           `json:"first_index"`  // first index in the log; 0 if the log is empty
	LastIndex   uint64           `json:"last_index"`   // last index in the log or in the newest snapshot
	LastTerm    uint64           `json:"last_term"`    // term of the entry at LastIndex
	CommitIndex uint64           `json:"commit_index"` // highest index known to be committed
	Servers     []Server         `json:"servers"`      // members in the newest Raft configuration, which may be uncommitted
	Snapshots   []SnapshotReport `json:"snapshots"`    // newest first
	State       StateReport      `json:"state"`        // the cluster state as of CommitIndex
}

// SnapshotReport describes a snapshot on disk.
type SnapshotReport struct {
	ID    string `json:"id"`
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Bytes int64  `json:"bytes"`
}

// StateReport summarizes a cluster state.
type StateReport struct {
	Version     uint64 `json:"version"`
	ModifyIndex uint64 `json:"modify_index"`
	CommandSet  uint32 `json:"command_set"`
	RingHash    string `json:"ring_hash"` // hexadecimal
	Nodes       int    `json:"nodes"`
	Frozen      bool   `json:"frozen"`
}

// Keys that raft uses in the stable store (raft 1.8.0, raft.go).
var (
	keyCurrentTerm = []byte("CurrentTerm")
	keyLastVote    = []byte("LastVoteCand")
)

// Inspect reads the Raft directory of a stopped voter without modifying it. It returns
// ErrNoState if there is no log, ErrLocked if the log is in use, and a *CorruptError if the
// data is damaged.
func Inspect(dir string) (*Report, error) {
	d, err := readDir(dir)
	if err != nil {
		return nil, err
	}
	report, err := d.report()
	return report, errors.Join(err, d.log.Close())
}

func (d *offlineDir) report() (*Report, error) {
	r := &Report{Dir: d.dir}
	var errs [4]error
	r.FirstIndex, errs[0] = d.log.FirstIndex()
	r.LastIndex, errs[1] = d.log.LastIndex()
	r.Term, errs[2] = d.log.GetUint64(keyCurrentTerm)
	r.CommitIndex, errs[3] = d.log.GetCommitIndex()
	for _, err := range errs {
		if err != nil && !errors.Is(err, errNotFound) {
			return nil, err
		}
	}
	vote, _ := d.log.Get(keyLastVote) // the key is missing if the voter has never voted
	id, _ := d.log.Get(clusterKey)
	r.VotedFor, r.ClusterID = string(vote), string(id)
	for _, meta := range d.list {
		r.Snapshots = append(r.Snapshots, SnapshotReport{meta.ID, meta.Index, meta.Term, meta.Size})
	}
	return r, d.replay(r)
}

// replay applies the stored log entries to fill in the LastTerm, Servers and State fields
// of r.
func (d *offlineDir) replay(r *Report) error {
	h, err := d.replayTo(r.CommitIndex)
	if err != nil {
		return err
	}
	r.LastTerm = h.term
	if r.LastIndex < h.index { // the snapshot covers the whole log
		r.LastIndex = h.index
	}
	for index := h.index + 1; index <= r.LastIndex; index++ {
		entry, err := d.entry(index)
		if err != nil {
			return err
		}
		r.LastTerm = entry.Term
		if entry.Type == raft.LogConfiguration {
			h.members = raft.DecodeConfiguration(entry.Data)
		}
	}
	r.setServersAndState(h.state, h.members)
	return nil
}

func (r *Report) setServersAndState(state *clusterv1.State, configuration raft.Configuration) {
	view := ring.NewView(state)
	for _, s := range configuration.Servers {
		r.Servers = append(r.Servers, Server{ID: string(s.ID), Addr: view.Node(string(s.ID)).GetPeerAddr(), Voter: s.Suffrage == raft.Voter})
	}
	slices.SortFunc(r.Servers, func(a, b Server) int { return strings.Compare(a.ID, b.ID) })
	if id := state.GetClusterId(); id != "" {
		r.ClusterID = id
	}
	r.State = StateReport{Version: state.GetVersion(), ModifyIndex: state.GetModifyIndex(), CommandSet: state.GetCommandSet(),
		RingHash: fmt.Sprintf("%016x", state.GetRingHash()), Nodes: len(state.GetNodes()), Frozen: state.GetFrozen()}
}
