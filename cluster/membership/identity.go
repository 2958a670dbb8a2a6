package membership

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/textfile"
)

// Identity is the part of a node's state that persists across restarts. It is stored in
// data_dir/node.json.
type Identity struct {
	Node string `json:"node"`
	// Incarnation increases every time the node starts. It is written to disk before it is
	// sent to other nodes, so a decision about an earlier incarnation cannot affect the
	// current one.
	Incarnation uint64 `json:"incarnation"`
	// Token is a digest of the cluster.join_token that the node used for its last
	// registration. If the node is removed, it cannot rejoin with that token.
	Token string `json:"token,omitempty"`
	// CheckedVersion is ring.OldestMinorVersion of the release that last ran the node. A release that
	// does not know the field removes it. See checkRunningReleases.
	CheckedVersion uint32 `json:"checked_set,omitempty"`
}

// Names of files and directories in data_dir.
const (
	identityFile = "node.json"
	ringFile     = "ring/last.pb"
	RaftDir      = "raft" // holds a voter's Raft log and snapshots
)

// StoredID returns the node ID that is stored in dir. It returns "" if dir is new or
// unreadable; a later startup step reports the read error. The stored ID can differ from
// the host name, for example in a recreated container that reuses its volume.
func StoredID(dir string) string {
	id, err := loadIdentity(dir)
	if err != nil {
		return ""
	}
	return id.Node
}

// StoredClusterID returns the ID of the cluster whose ring is stored in dir. It returns "" if dir
// has no readable ring.
func StoredClusterID(dir string) string { return storedState(dir).GetClusterId() }

// storedState returns the ring that is stored in dir, or nil if dir has no readable ring.
func storedState(dir string) *clusterv1.State {
	file, err := os.Open(filepath.Join(dir, ringFile))
	if err != nil {
		return nil
	}
	defer file.Close()
	state, err := ring.ReadSnapshot(file)
	if err != nil {
		return nil
	}
	return state
}

// FindID returns the ID of the node that owns dir. dir must be a data_dir or a direct
// subdirectory of a data_dir.
func FindID(dir string) (string, error) {
	for _, where := range []string{dir, filepath.Dir(filepath.Clean(dir))} {
		id, err := loadIdentity(where)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", fmt.Errorf("node: %s: %w", filepath.Join(where, identityFile), err)
		}
		return id.Node, nil
	}
	return "", fmt.Errorf(
		"node: no %s found in %s; specify either a voter's data directory (node.data_dir) or the node ID",
		identityFile, dir)
}

func loadIdentity(dir string) (id Identity, err error) {
	text, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err == nil {
		err = json.Unmarshal(text, &id)
	}
	return id, err
}

// NextIncarnation reads the identity in dir, increments its incarnation and saves it.
func NextIncarnation(dir, node string) (Identity, error) {
	id, err := readIdentity(dir, node)
	if err != nil {
		return Identity{}, err
	}
	return id.Next(dir, 0)
}

// readIdentity reads the identity in dir. It fails if dir belongs to another node, because
// dir then contains that node's ring and JetStream data.
func readIdentity(dir, node string) (Identity, error) {
	path := filepath.Join(dir, identityFile)
	id, err := loadIdentity(dir)
	var unreadable *fs.PathError
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case errors.As(err, &unreadable):
		return Identity{}, fmt.Errorf("node: cannot read the node identity: %w", err)
	case err != nil:
		return Identity{}, fmt.Errorf("node: %s is damaged (%w); "+
			"restore the file, or start the node with an empty node.data_dir and a new node.id", path, err)
	}
	id.Node = cmp.Or(id.Node, node)
	if id.Node != node {
		return Identity{}, fmt.Errorf("node: %s belongs to node %s, but node.id is %s; "+
			"either leave node.id empty or set it to %s to continue as the original node, "+
			"or use a different node.data_dir",
			path, id.Node, node, id.Node)
	}
	return id, nil
}

// CheckIdentity returns an error unless dir holds the identity of the node. A process that
// continues an earlier one (see Config.Continues) needs it.
func CheckIdentity(dir, node string) error {
	id, err := readIdentity(dir, node)
	if err == nil && id.Incarnation == 0 {
		return fmt.Errorf("node: %s is missing", filepath.Join(dir, identityFile))
	}
	return err
}

// markChecked records that the node has passed the release checks.
func (id Identity) markChecked(dir string) (Identity, error) {
	if id.CheckedVersion == ring.OldestMinorVersion {
		return id, nil
	}
	id.CheckedVersion = ring.OldestMinorVersion
	return id, id.Write(dir)
}

// Next starts a new incarnation, then saves and returns the identity. The new incarnation
// number is greater than both the current number and the "last" argument.
func (id Identity) Next(dir string, last uint64) (Identity, error) {
	id.Incarnation = max(id.Incarnation, last) + 1
	return id, id.Write(dir)
}

// Write saves the identity in dir, replacing the existing file.
func (id Identity) Write(dir string) error {
	text, err := json.Marshal(id)
	if err == nil {
		err = textfile.Replace(filepath.Join(dir, identityFile), append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("node: cannot save the node identity: %w", err)
	}
	return nil
}
