package embedded

import (
	"fmt"
	"os"
	"path/filepath"
)

// retiredSuffix is appended to the directory of a store that still had streams when it was retired.
const retiredSuffix = ".retired"

// HasReplicas reports whether the server stores a replica of any stream.
func (e *Server) HasReplicas() (bool, error) {
	local, err := e.localStreams()
	return len(local) > 0, err
}

// RetireStore discards the clustered store of a node that no longer runs a server, so that a later
// server starts as a new member of JetStream. If the store has streams, which happens if the node was
// down when it lost its role, RetireStore renames it and returns the new path.
func RetireStore(dataDir string) (kept string, err error) {
	dir := filepath.Join(dataDir, dirCluster)
	isInUse, err := hasStreams(dir)
	if err == nil && isInUse {
		kept = dir + retiredSuffix
		if err = os.RemoveAll(kept); err == nil {
			err = os.Rename(dir, kept)
		}
	} else if err == nil {
		err = os.RemoveAll(dir)
	}
	if err != nil {
		return "", fmt.Errorf("fabric: cannot remove the NATS store of a former core node: %w", err)
	}
	return kept, nil
}
