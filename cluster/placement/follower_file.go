package placement

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/textfile"
)

// damagedSuffix is appended to the name of an unreadable ring file. The renamed file is
// kept for inspection and overwrites any earlier damaged file.
const damagedSuffix = ".damaged"

// load reads the ring file. It returns nil if there is no file.
func (f *Follower) load() (*clusterv1.State, error) {
	if f.cfg.Path == "" {
		return nil, nil
	}
	b, err := os.ReadFile(f.cfg.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("placement: read the saved ring: %w", err)
	}
	state, err := ring.ReadSnapshot(bytes.NewReader(b))
	if err != nil {
		return nil, f.quarantine(err)
	}
	if id := state.GetClusterId(); f.cluster != "" && id != f.cluster {
		return nil, fmt.Errorf("%w: %s contains the ring of cluster %q, but the configured cluster is %q; correct the configuration, or move the file elsewhere",
			ErrOtherCluster, f.cfg.Path, id, f.cluster)
	}
	f.cluster = state.GetClusterId()
	return state, nil
}

// quarantine renames a damaged ring file so that the node can start without it. The voters
// will send the ring again.
func (f *Follower) quarantine(cause error) error {
	aside := f.cfg.Path + damagedSuffix
	f.log.Error("the saved ring is damaged; starting without a ring", "path", f.cfg.Path, "kept_as", aside, "err", cause)
	if err := os.Rename(f.cfg.Path, aside); err != nil {
		return fmt.Errorf("placement: rename the damaged ring file: %w", err)
	}
	return nil
}

// saveLoop writes each new view to the ring file until the Follower is closed.
func (f *Follower) saveLoop() {
	var saved *ring.View
	for range f.dirty {
		v := f.View()
		if v == saved {
			continue
		}
		if err := saveRing(f.cfg.Path, v.State); err != nil {
			f.saveErrs.Add(1)
			f.log.Error("cannot save the ring; if this node restarts while the voters are unreachable, it will use an outdated ring", "path", f.cfg.Path, "err", err)
			continue
		}
		saved = v
	}
}

// saveRing replaces the ring file atomically, so a crash leaves either the old or the new
// file.
func saveRing(path string, state *clusterv1.State) error {
	var text bytes.Buffer
	err := ring.WriteSnapshot(&text, state)
	if err == nil {
		err = textfile.Replace(path, text.Bytes())
	}
	if err != nil {
		return fmt.Errorf("placement: write %s: %w", path, err)
	}
	return nil
}
