package embedded

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"
)

// A replicated stream writes its files in the background. If such a write fails, nats-server 2.15.3
// forgets the unwritten messages but still counts them for their subjects (see rebuildStateLocked in
// filestore.go). It saves these counts in the stream's index when it stops, and trusts them when it
// starts. Rollups and limits then remove the wrong messages from that replica.

// indexFiles matches the index of every stream, relative to the store.
const indexFiles = server.JetStreamStoreDir + "/*/streams/*/msgs/index.db"

// isFailedWrite reports whether an error in a log line means that the disk had no room for a write.
// The failure of a background write is not logged. Instead, the next message does not follow the
// last one in the store, and the server stops the replica until JetStream is restarted.
func isFailedWrite(format string, err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, server.ErrSequenceMismatch) && strings.Contains(format, "critical write error")
}

// discardSuspectIndexes removes the indexes of all streams if a write has failed. The server then
// rebuilds them from the messages, as it does after a crash. JetStream must not be running.
func (e *Server) discardSuspectIndexes() {
	if !e.disk.suspect.Swap(false) {
		return
	}
	files, _ := fs.Glob(os.DirFS(e.store.dir), indexFiles) // the pattern is valid
	for _, file := range files {
		if err := os.Remove(filepath.Join(e.store.dir, file)); err != nil {
			e.log.Warn("cannot remove a stream's index after a failed write; stop the node and remove the file", "err", err)
		}
	}
}
