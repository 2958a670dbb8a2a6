package placement

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"

	"hawser/proto/support/conditions"
)

// Recover gives the log of a voter that does not run new members, for when a
// majority of the old ones is lost for good. Every entry of this log counts as
// committed from then on, also those that were not: so recover the voter that
// Inspect shows to be furthest along, on it alone; remove the data directories
// of all others, and have them join again. peers are usually that one voter.
//
// It refuses a directory without a log (ErrNoState), one in use (ErrLocked)
// and a damaged one (*CorruptError), and then has changed nothing. nodeID is
// the node that the directory is of; it must be among the peers.
func Recover(dir, nodeID string, peers []Voter, log *slog.Logger) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	configuration, err := recoveredMembers(nodeID, peers)
	if err != nil {
		return err
	}
	if d, err := readDir(dir); err != nil { // openDir would make an empty one
		return err
	} else if err := d.log.Close(); err != nil {
		return err
	}
	logger := newRaftLog(conditions.NewLog(log))
	entries, snaps, err := openDir(dir, logger)
	if err != nil {
		return err
	}
	cfg := DefaultConfig()
	cfg.NodeID, cfg.DataDir = nodeID, dir
	_, nowhere := raft.NewInmemTransport(raft.ServerAddress(nodeID)) // names addresses only
	err = raft.RecoverCluster(cfg.raft(logger), newFSM(), entries, entries, snaps, nowhere, configuration)
	if err = errors.Join(err, entries.Close()); err != nil {
		return fmt.Errorf("placement: recover %s: %w", dir, err)
	}
	log.Warn("the log of the voters was recovered: all other voters must start with an empty directory", "path", filepath.Clean(dir), "voters", len(peers))
	return nil
}

func recoveredMembers(nodeID string, peers []Voter) (raft.Configuration, error) {
	var configuration raft.Configuration
	self := false
	for _, v := range peers {
		if err := checkID("id of a peer", v.ID); err != nil {
			return configuration, err
		}
		configuration.Servers = append(configuration.Servers, server(v.ID))
		self = self || v.ID == nodeID
	}
	if !self {
		return configuration, fmt.Errorf("placement: recover without this node %q among the peers: want it there", nodeID)
	}
	return configuration, nil
}
