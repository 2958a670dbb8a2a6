//go:build slow

package clustered

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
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
	DelayEntries(wait func(server string, entries int))
}

// hookStores must be called before the first node starts.
func (c *cluster) hookStores(isShrunk bool) error {
	hooks, ok := any((*server.Server)(nil)).(storeHooks)
	if !ok {
		return errors.New("this program was built without the patch for nats-server")
	}
	if isShrunk {
		hooks.ShrinkStores(blockBytes, raftLogBytes)
	}
	hooks.DelayEntries(c.delayEntries)
	hooks.FailWrites(func(path string) error {
		for _, m := range c.nodes {
			if strings.HasPrefix(path, m.Disk+string(filepath.Separator)) {
				return m.disk.write(path)
			}
		}
		return nil
	})
	return nil
}

// A faultyDisk decides the fate of a node's probes and of its writes to the block files of streams and their Raft logs.
// The zero value works.
type faultyDisk struct {
	errno   atomic.Uintptr
	stalled atomic.Pointer[chan struct{}] // closed when the stall ends
}

func (d *faultyDisk) write(path string) error {
	if ended := d.stalled.Load(); ended != nil {
		<-*ended
	}
	if errno := d.errno.Load(); errno != 0 {
		return &fs.PathError{Op: "write", Path: path, Err: syscall.Errno(errno)}
	}
	return nil
}

// stall makes each write wait until mend is called.
func (d *faultyDisk) stall() { d.stalled.Store(new(make(chan struct{}))) }

// mend ends all faults. It never fails.
func (d *faultyDisk) mend() error {
	d.errno.Store(0)
	if ended := d.stalled.Swap(nil); ended != nil {
		close(*ended)
	}
	return nil
}
