// Package offline implements the commands that operate on files rather than on a running
// node. These commands issue certificates, and inspect or recover the Raft log of a stopped
// voter. The package does not start any goroutines.
package offline

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/cluster/placement"
)

// RaftReport describes the contents of a voter's Raft log.
type RaftReport = placement.Report

// raftDir returns the directory of the Raft log. dir is either that directory or the
// node.data_dir that contains it.
func raftDir(dir string) string {
	inner := filepath.Join(dir, membership.RaftDir)
	if info, err := os.Stat(inner); err == nil && info.IsDir() {
		return inner
	}
	return dir
}

// InspectRaft reads the Raft log of a stopped voter without modifying it. dir is the
// voter's node.data_dir or its raft subdirectory.
func InspectRaft(dir string) (*RaftReport, error) { return placement.Inspect(raftDir(dir)) }

// RecoverRaft replaces the set of voters in the Raft log of a stopped voter. Use it when a
// majority of the voters is permanently lost. See placement.Recover for the rest of the
// procedure.
//
// The "dir" argument has the same meaning as in InspectRaft. The "id" argument is the
// voter's node ID; if it is empty, the ID is read from the data directory. The "peers"
// argument lists the IDs of the new voters; if it is empty, this node becomes the only
// voter.
func RecoverRaft(dir, id string, peers []string, log *slog.Logger) error {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	if id == "" {
		var err error
		if id, err = membership.FindID(dir); err != nil {
			return err
		}
	}
	if len(peers) == 0 {
		peers = []string{id}
	}
	voters := make([]placement.Voter, len(peers))
	for i, peer := range peers {
		voters[i] = placement.Voter{ID: peer}
	}
	return placement.Recover(raftDir(dir), id, voters, log)
}

// caName is the base name of the CA's certificate and key files.
const caName = "ca"

// NewCA creates a certificate authority with the given display name and writes ca.crt and
// ca.key to dir. It never overwrites a file.
func NewCA(dir, name string, now time.Time, valid time.Duration) (files []string, err error) {
	ca, err := peer.NewCA(name, now, valid)
	if err != nil {
		return nil, err
	}
	pair, err := ca.Pair()
	if err != nil {
		return nil, err
	}
	return writePair(pair, dir, caName)
}

// IssueNode signs a node certificate with the CA in dir and writes ID.crt and ID.key to the
// same directory. It never overwrites a file. The hosts argument lists the node's host
// names and IP addresses. Other nodes do not check these names, but clients that connect to
// the node do.
func IssueNode(dir, cluster, id string, hosts []string, now time.Time, valid time.Duration) (files []string, err error) {
	return issueCertificate(dir, id, func(ca *peer.CA) (peer.Pair, error) {
		return ca.IssueNode(peer.Identity{Cluster: cluster, Node: id}, slices.Clone(hosts), now, valid)
	})
}

// IssueClient is like IssueNode, but issues a client certificate for the admin API. To
// grant access to the certificate's holder, add CN:name to admin.certificates.
func IssueClient(dir, name string, now time.Time, valid time.Duration) (files []string, err error) {
	return issueCertificate(dir, name, func(ca *peer.CA) (peer.Pair, error) { return ca.IssueClient(name, now, valid) })
}

func issueCertificate(dir, name string, sign func(*peer.CA) (peer.Pair, error)) ([]string, error) {
	if name == caName {
		return nil, fmt.Errorf("offline: the name %q is reserved for the certificate authority (%s.crt); choose another name", name, caName)
	}
	ca, err := peer.LoadCA(filepath.Join(dir, caName+".crt"), filepath.Join(dir, caName+".key"))
	if err != nil {
		return nil, err
	}
	pair, err := sign(ca)
	if err != nil {
		return nil, err
	}
	return writePair(pair, dir, name)
}

func writePair(pair peer.Pair, dir, name string) ([]string, error) {
	cert, key, err := pair.WriteFiles(dir, name)
	if err != nil {
		return nil, err
	}
	return []string{cert, key}, nil
}
