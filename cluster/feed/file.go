package feed

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

// savePause is the minimum time between two writes of the file, so that a burst of changes does not
// rewrite all records for each change.
const savePause = 500 * time.Millisecond

// Path returns the file in which a node with the given data directory keeps its copy of a table.
func Path(dir string, table ring.Table) string { return filepath.Join(dir, table.Name+".pb") }

// ReadSaved reads and verifies the copy in a data directory.
func ReadSaved(dir string, table ring.Table) (*clusterv1.TenantsCopy, error) {
	data, err := os.ReadFile(Path(dir, table))
	if err != nil {
		return nil, err
	}
	saved := new(clusterv1.TenantsCopy)
	if err := proto.Unmarshal(data, saved); err != nil {
		return nil, err
	}
	return saved, table.Check(saved.GetTenants(), saved.GetTenantsHash())
}

func (f *Feed) path() string { return Path(f.deps.Dir, f.deps.Table) }

// load installs the saved copy. It ignores a file that is damaged or belongs to another cluster.
func (f *Feed) load() {
	saved, err := ReadSaved(f.deps.Dir, f.deps.Table)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil {
		f.deps.Log.Warn("cannot read the saved "+f.deps.Table.Name+"; the node will fetch them from the cluster", "path", f.path(), "err", err)
		return
	}
	// A file that was cut off after its first fields would look like an empty copy.
	if id := saved.GetClusterId(); id != "" && id == f.deps.View().State.GetClusterId() && len(saved.GetTenants()) > 0 {
		f.install(saved)
		<-f.dirty
	}
}

// saveLoop writes the copy after each change, and for the last time when ctx is done.
func (f *Feed) saveLoop(ctx context.Context) {
	began := "cannot save the " + f.deps.Table.Name + "; if this node restarts while no other node is reachable, its copy will be outdated"
	failure := f.deps.Log.New(conditions.Kind{Began: began}, "path", f.path())
	for pending := false; ; {
		if !pending {
			select {
			case <-f.dirty:
			case <-ctx.Done():
				if len(f.dirty) == 0 {
					return
				}
			}
		}
		last := ctx.Err() != nil
		err := f.Save()
		failure.Report(err)
		if pending = err != nil; last {
			return
		}
		ticks.Sleep(ctx, savePause)
	}
}

// Save replaces the file atomically. Only the node's user can read it.
func (f *Feed) Save() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	data, err := proto.Marshal(f.copy.Load())
	if err != nil {
		return err
	}
	return textfile.Replace(f.path(), data)
}
