package embedded

import (
	"context"
	"maps"
	"path/filepath"
	"slices"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
)

// maxSyncRequests limits the requests that wait for a sync. Further ones are dropped, and counted in TrustStats.
const maxSyncRequests = 4096

// syncRequestLoop serves the requests on streams.SyncSubject until ctx is canceled. All requests that arrive during
// one sync share the next one. It needs a syncer of its own, so that it never waits for the streams that syncLoop syncs.
func (e *Server) syncRequestLoop(ctx context.Context, s *syncer) {
	requests := e.witness.syncRequests
	for {
		var batch []*nats.Msg
		select {
		case <-ctx.Done():
			return
		case m := <-requests:
			batch = append(batch, m)
		}
		for range len(requests) {
			batch = append(batch, <-requests)
		}
		var response []byte
		if err := s.syncDirs(e.dirsOf(batch)); err != nil {
			response = []byte(err.Error())
			e.noteSyncError(err)
		}
		for _, m := range batch {
			if bus.IsInbox(m.Reply) {
				_ = m.Respond(response) // without a response, the outcome of the write is unknown
			}
		}
	}
}

// dirsOf returns the directories that the server needs in order to restore the streams that the requests name.
func (e *Server) dirsOf(requests []*nats.Msg) []string {
	dirs := map[string]bool{}
	for _, m := range requests {
		name := string(m.Data)
		if !filepath.IsLocal(name) {
			continue
		}
		dirs[filepath.Dir(e.store.streamBlocksDir(name))] = true
		if v := e.witness.find(name); v != nil {
			if group := v.replica.group(); group != nil {
				dirs[e.store.groupDir(group.Group())] = true
			}
		}
	}
	if e.clustered {
		dirs[e.store.groupDir(metaGroup)] = true // a stream that this log does not list is deleted
	}
	return slices.Collect(maps.Keys(dirs))
}
