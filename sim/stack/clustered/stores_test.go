//go:build slow

package clustered

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"
)

// These sizes replace those of nats-server, which are 8 MiB, so that a stream has many blocks, and a follower that
// was absent for a few seconds must copy the stream from its leader.
const blockBytes, raftLogBytes = 32 << 10, 64 << 10

// storeHooks are the methods that package patch adds to nats-server. They apply to all servers of the process.
type storeHooks interface {
	FailWrites(errorOf func(path string) error)
	ShrinkStores(blockBytes, logBytes uint64)
}

// hookStores must be called before the first node starts.
func (c *cluster) hookStores() error {
	hooks, ok := any((*server.Server)(nil)).(storeHooks)
	if !ok {
		return errors.New("this program was built without the patch for nats-server")
	}
	hooks.ShrinkStores(blockBytes, raftLogBytes)
	hooks.FailWrites(func(path string) error {
		for _, m := range c.nodes {
			if errno := m.writeErrno.Load(); errno != 0 && strings.HasPrefix(path, m.Disk+string(filepath.Separator)) {
				return &fs.PathError{Op: "write", Path: path, Err: syscall.Errno(errno)}
			}
		}
		return nil
	})
	return nil
}
