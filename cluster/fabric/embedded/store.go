package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"hawser/proto/textfile"
)

// File names in the data directory. Each mode (standalone or clustered) uses a separate
// subdirectory, which contains a stamp file that records the mode.
const (
	dirStandalone = "nats-standalone"
	dirCluster    = "nats-cluster"
	stampFile     = "hawser.stamp"
	lockFile      = "hawser.lock"
)

// StoreDirs returns the names of the directories that a server may create in Config.StoreDir.
func StoreDirs() []string { return []string{dirStandalone, dirCluster} }

// Modes in the stamp file.
const (
	modeStandalone = "standalone"
	modeCluster    = "cluster:" // followed by the name of the NATS cluster
)

// A store is the JetStream directory of the embedded server, locked by this process.
//
// The stamp file records the store's mode to prevent data loss. If a clustered server
// starts on a standalone store, nats-server 2.15.2 treats the streams as orphans and
// deletes them after about 30s.
type store struct {
	dir  string
	lock *os.File // lock file, which stays open until release is called
}

// A stamp holds the contents of the file that records a store's mode.
type stamp struct {
	mode     string // "standalone" or "cluster:<name>"
	accepted string // the other mode's directory, if the operator chose to start without its streams
}

// openStore locks the store for the configured mode and validates the store's stamp file.
// It creates the store if necessary.
func openStore(e Config) (*store, error) {
	mode, own, other := modeStandalone, dirStandalone, dirCluster
	if e.Cluster.Name != "" {
		mode, own, other = modeCluster+e.Cluster.Name, dirCluster, dirStandalone
	}
	dir := filepath.Join(e.StoreDir, own)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("fabric: cannot create the NATS store; set node.data_dir to a writable directory: %w", err)
	}
	lock, err := lockStore(filepath.Join(dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("fabric: NATS store %s is in use by another process; stop that process or give each node its own data directory: %w", dir, err)
	}
	s := &store{dir: dir, lock: lock}
	if err := s.checkStamp(mode, filepath.Join(e.StoreDir, other), e.AcceptFreshStore); err != nil {
		s.release()
		return nil, err
	}
	return s, nil
}

// release unlocks the store.
func (s *store) release() { _ = s.lock.Close() }

// checkStamp compares the mode recorded in the stamp file with the current mode. If the store is
// new, it writes the stamp file.
func (s *store) checkStamp(mode, other string, accept bool) error {
	have, err := readStamp(s.dir)
	if err != nil {
		return err
	}
	if err := s.checkMode(have, mode); err != nil {
		return err
	}
	want := stamp{mode: mode, accepted: have.accepted}
	left, err := hasStreams(other)
	if err != nil {
		return err
	}
	if left && have.accepted != filepath.Base(other) {
		if !accept {
			return fmt.Errorf("fabric: %s contains streams that cannot be used in the current mode (%s). A store is converted only from standalone to clustered mode, and only on a node that is not joining another cluster. Start in the previous mode and copy the streams with \"nats stream backup\" and \"nats stream restore\", or set nats.accept_fresh_store once to start without the streams", other, mode)
		}
		want.accepted = filepath.Base(other)
	}
	if want == have {
		return nil
	}
	return writeStamp(s.dir, want)
}

// checkMode returns an error if the store was written in a different or unknown mode.
func (s *store) checkMode(have stamp, mode string) error {
	if have.mode == mode {
		return nil
	}
	if have.mode != "" {
		return fmt.Errorf("fabric: NATS store %s was written in mode %q, but the current mode is %q, so NATS would delete its streams. Start in the previous mode, or use another data directory and copy the streams with \"nats stream backup\" and \"nats stream restore\"", s.dir, have.mode, mode)
	}
	streams, err := hasStreams(s.dir)
	if err != nil {
		return err
	}
	if streams {
		return fmt.Errorf("fabric: NATS store %s contains streams, but its mode is unknown because the file %s is missing. NATS may delete streams that were written in another mode. If the streams were written in mode %q, create that file with the line mode=%s", s.dir, stampFile, mode, mode)
	}
	return nil
}

// hasStreams reports whether a store contains any streams. nats-server keeps them in
// jetstream/<account>/streams/<stream>.
func hasStreams(dir string) (bool, error) {
	found, err := filepath.Glob(filepath.Join(escapeGlob(dir), "jetstream", "*", "streams", "*"))
	if err != nil {
		return false, fmt.Errorf("fabric: cannot list streams in %s: %w", dir, err)
	}
	return len(found) > 0, nil
}

// escapeGlob escapes the glob metacharacters in path.
func escapeGlob(path string) string {
	return strings.NewReplacer(`*`, `[*]`, `?`, `[?]`, `[`, `[[]`).Replace(path)
}

// readStamp reads the stamp file. It returns the zero stamp if the file does not exist.
func readStamp(dir string) (stamp, error) {
	content, err := os.ReadFile(filepath.Join(dir, stampFile))
	if errors.Is(err, fs.ErrNotExist) {
		return stamp{}, nil
	}
	if err != nil {
		return stamp{}, fmt.Errorf("fabric: cannot read the file that records the mode of the NATS store: %w", err)
	}
	var s stamp
	for line := range strings.Lines(string(content)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "mode":
			s.mode = value
		case "accepted":
			s.accepted = value
		}
	}
	if s.mode == "" {
		return stamp{}, fmt.Errorf("fabric: %s does not contain a mode= line; add the line \"mode=standalone\" or \"mode=cluster:NAME\", depending on how the store was written", filepath.Join(dir, stampFile))
	}
	return s, nil
}

// writeStamp replaces the stamp file.
func writeStamp(dir string, s stamp) error {
	content := "mode=" + s.mode + "\n"
	if s.accepted != "" {
		content += "accepted=" + s.accepted + "\n"
	}
	if err := textfile.Replace(filepath.Join(dir, stampFile), []byte(content)); err != nil {
		return fmt.Errorf("fabric: cannot write the file that records the mode of the NATS store: %w", err)
	}
	return nil
}
