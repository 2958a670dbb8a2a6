package embedded

import (
	"io/fs"
	"os"
	"path/filepath"
)

// A replicated stream writes its files in the background. If such a write fails, nats-server 2.15.3
// forgets the unwritten messages but still counts them for their subjects (see rebuildStateLocked in
// filestore.go). It saves these counts in the stream's index when it stops, and trusts them when it
// starts. Rollups and limits then remove the wrong messages from that replica.

// recordFailure makes diskLoop restart JetStream without its indexes, as soon as the disk works again.
func (d *disk) recordFailure(err error) {
	d.suspect.Store(true)
	d.mustRestart.Store(true)
	d.probe.ReportFailure(err)
	d.halt(explainFailure(err))
}

// awaitsRestart reports whether JetStream must restart before any of its replicas can be trusted.
func (d *disk) awaitsRestart() bool { return d.mustRestart.Load() || d.suspension.isActive.Load() }

// discardSuspectIndexes removes the indexes of all streams if a write has failed. The server then
// rebuilds them from the messages, as it does after a crash. JetStream must not be running.
func (e *Server) discardSuspectIndexes() {
	if e.disk.suspect.Swap(false) {
		e.discardIndexes(indexFiles)
	}
}

// discardIndexes removes the files of the store that match a pattern.
func (e *Server) discardIndexes(pattern string) {
	files, _ := fs.Glob(os.DirFS(e.store.dir), pattern) // the pattern is valid
	for _, file := range files {
		if err := os.Remove(filepath.Join(e.store.dir, file)); err != nil {
			e.log.Warn("cannot remove a stream's index after a failed or lost write; stop the node and remove the file",
				"err", err)
		}
	}
}
