package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"hawser/proto/textfile"
)

// journalFile is in the configuration directory while a setup is incomplete.
const journalFile = ".setup-journal"

// journal records changes to the disk before they are made, so that they can be undone.
type journal struct {
	dir      string   // the configuration directory
	lock     *os.File // dir, locked against a concurrent setup
	owner    *Account
	madeDirs []string // dir and its parents, as far as they were created, outermost first
	changes  []change
	// originals has the source of each file from copyConfig, by the path of the copy.
	originals map[string]string
}

// change describes the state of a path before the setup.
type change struct {
	Path string `json:"path"`
	// Existed is false if the path is new. Otherwise, the path is a file with the content Text, or
	// a directory with the given Entries.
	Existed bool     `json:"existed,omitempty"`
	IsDir   bool     `json:"is_dir,omitempty"`
	Text    []byte   `json:"text,omitempty"`
	Entries []string `json:"entries,omitempty"`
}

// openJournal locks the configuration directory, which it creates if necessary. It undoes the
// changes of an earlier run that was killed. The caller must call close.
func (m *Machine) openJournal() (j *journal, err error) {
	j = &journal{dir: m.ConfigDir, owner: m.Owner, madeDirs: missingDirs(m.ConfigDir), originals: map[string]string{}}
	defer func() {
		if errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w; run the command as root, or choose another directory with --dir", err)
		}
	}()
	for _, dir := range j.madeDirs {
		if err := j.makeConfigDir(dir); err != nil {
			return nil, err
		}
	}
	if j.lock, err = os.Open(j.dir); err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(j.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		j.lock.Close()
		return nil, fmt.Errorf("another hawser cluster init or hawser cluster join is running for %s", j.dir)
	} // other errors mean that the file system has no locks, which is no reason to stop
	text, err := os.ReadFile(j.path())
	if err == nil {
		m.report("Removing the files of an earlier attempt that was interrupted.")
		if err = json.Unmarshal(text, &j.changes); err == nil {
			err = j.undo()
		}
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = j.save() // this also shows whether the directory is writable
	}
	if err != nil {
		j.close()
		return nil, err
	}
	return j, nil
}

func (j *journal) path() string { return filepath.Join(j.dir, journalFile) }

// close releases the lock, and removes the configuration directory if it is new and empty.
func (j *journal) close() {
	for _, dir := range slices.Backward(j.madeDirs) {
		_ = os.Remove(dir) // fails if the directory has files
	}
	j.lock.Close()
}

func (j *journal) record(c change) error {
	j.changes = append(j.changes, c)
	return j.save()
}

func (j *journal) save() error {
	text, err := json.Marshal(j.changes)
	if err != nil {
		return err
	}
	return textfile.Replace(j.path(), text)
}

// commit makes the changes permanent for later runs. This run can still undo them.
func (j *journal) commit() error {
	if err := os.Remove(j.path()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// undo reverts the changes, newest first.
func (j *journal) undo() error {
	if len(j.changes) > 0 {
		_ = j.save() // lets the next run finish the work; a full disk must not prevent the removal
	}
	for _, c := range slices.Backward(j.changes) {
		if err := c.undo(); err != nil {
			return fmt.Errorf("cannot undo the changes to %s: %w", c.Path, err)
		}
	}
	j.changes = nil
	return j.commit()
}

// abandon undoes the changes after a failure. It returns the failure without references to the lines and the
// copies that no longer exist afterward.
func (j *journal) abandon(failure error) error {
	text := failure.Error()
	for _, c := range j.changes {
		text = regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(c.Path)+`:\d+: `).ReplaceAllString(text, "")
		if original, isCopy := j.originals[c.Path]; isCopy && !strings.Contains(original, c.Path) {
			text = strings.ReplaceAll(text, c.Path, original)
		}
	}
	if text != failure.Error() {
		failure = errors.New(text)
	}
	return errors.Join(failure, j.undo())
}

func (c change) undo() error {
	switch {
	case !c.Existed:
		return os.RemoveAll(c.Path)
	case !c.IsDir:
		return os.WriteFile(c.Path, c.Text, 0o640) // keeps the owner and the mode
	}
	names, err := listNames(c.Path)
	for _, name := range names {
		if !slices.Contains(c.Entries, name) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(c.Path, name)))
		}
	}
	return err
}

// createConfig writes a file below the configuration directory. It refuses to overwrite a file
// with other content, which may be the only copy of a secret.
func (j *journal) createConfig(name string, text []byte) error {
	path := filepath.Join(j.dir, name)
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if exists(path) {
		return fmt.Errorf("%s already exists with other content; move the file away", path)
	}
	return j.replaceConfig(path, text)
}

// copyConfig is like createConfig for the text of a file that the operator has named.
func (j *journal) copyConfig(name, original string, text []byte) error {
	j.originals[filepath.Join(j.dir, name)] = original
	return j.createConfig(name, text)
}

// replaceConfig writes a file that the node can read but not change.
func (j *journal) replaceConfig(path string, text []byte) error {
	for _, dir := range missingDirs(filepath.Dir(path)) {
		if err := j.record(change{Path: dir}); err != nil {
			return err
		}
		if err := j.makeConfigDir(dir); err != nil {
			return err
		}
	}
	if err := j.trackFile(path); err != nil {
		return err
	}
	if err := textfile.Replace(path, text); err != nil {
		return err
	}
	return j.shareWithOwner(path, 0o640)
}

// trackFile makes undo restore the current content of a file, or delete the file if it is new.
func (j *journal) trackFile(path string) error {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return j.record(change{Path: path, Existed: err == nil, Text: old})
}

func (j *journal) makeConfigDir(dir string) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	return j.shareWithOwner(dir, 0o750)
}

// shareWithOwner gives the node's group access to path.
func (j *journal) shareWithOwner(path string, mode fs.FileMode) error {
	if j.owner == nil {
		return nil
	}
	return errors.Join(os.Lchown(path, -1, j.owner.GID), os.Chmod(path, mode))
}

// makeDataDir creates a directory that belongs to the node, together with its missing parents.
func (j *journal) makeDataDir(path string) error {
	for _, dir := range missingDirs(path) {
		if err := j.record(change{Path: dir}); err != nil {
			return err
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		if j.owner != nil {
			if err := os.Lchown(dir, j.owner.UID, j.owner.GID); err != nil {
				return err
			}
		}
	}
	return nil
}

// trackDataDir makes undo delete everything that is added to the directory from now on.
func (j *journal) trackDataDir(dir string) error {
	if !exists(dir) {
		return j.makeDataDir(dir)
	}
	names, err := listNames(dir)
	if err != nil {
		return err
	}
	return j.record(change{Path: dir, Existed: true, IsDir: true, Entries: names})
}

func listNames(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// missingDirs returns dir and its parents as far as they do not exist, outermost first.
func missingDirs(dir string) (missing []string) {
	for ; !exists(dir); dir = filepath.Dir(dir) {
		missing = append(missing, dir)
	}
	slices.Reverse(missing)
	return missing
}
