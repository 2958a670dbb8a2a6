package embedded

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"hawser/proto/textfile"
)

// markerFile exists while the store may have writes that are not on the disk. Its first line identifies
// the kernel's cache that holds these writes. Its second line is the ID of a power loss that the
// streams have yet to account for, or is empty.
const markerFile = "hawser.unsynced"

// A marker maintains markerFile and countsFile. It is safe for concurrent use.
type marker struct {
	// Immutable after readMarker.
	path           string
	cache          string // see cacheID
	isNew          bool   // this process has detected the loss
	hasEarlierLoss bool   // an earlier process has detected a loss that the streams have yet to account for
	counts         *savedCounts

	mu      sync.Mutex
	loss    string // guarded by mu
	written string // the file's contents, or "" if there is no file; guarded by mu
}

// readMarker finds out whether a locked store may have lost writes. A process that was killed has left its
// writes in the kernel's cache, so they are lost only if that cache is gone. A copy lacks the writes that followed it.
// An unreadable marker counts as a loss.
func readMarker(s *store) *marker {
	m := &marker{path: filepath.Join(s.dir, markerFile), cache: cacheID(s.lock), counts: readCounts(s, identify)}
	m.isNew = m.counts.isCopy
	if text, err := os.ReadFile(m.path); !errors.Is(err, fs.ErrNotExist) {
		cache, loss, _ := strings.Cut(string(text), "\n")
		m.loss, m.written = strings.TrimSpace(loss), cache+"\n"+loss
		m.isNew = m.isNew || m.cache == "" || cache != m.cache
	}
	if m.hasEarlierLoss = m.loss != ""; m.isNew {
		m.loss = rand.Text()
	}
	return m
}

// pendingLoss returns the ID of the power loss that the streams have yet to account for, or "".
func (m *marker) pendingLoss() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.loss
}

// forgetLoss takes effect on the disk with the next call to save.
func (m *marker) forgetLoss() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.loss = ""
}

// save brings both files up to date. isSynced states that all writes are on the disk, and will remain so.
// It must not be called concurrently.
func (m *marker) save(isSynced bool) error {
	if err := m.saveLoss(isSynced); err != nil {
		return err // new counts would hide that the store is a copy
	}
	return m.counts.save()
}

func (m *marker) saveLoss(isSynced bool) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	text := m.cache + "\n" + m.loss + "\n"
	if isSynced && m.loss == "" {
		text = ""
	}
	switch text {
	case m.written:
	case "":
		err = errors.Join(os.RemoveAll(m.path), syncPath(filepath.Dir(m.path)))
	default:
		err = textfile.Replace(m.path, []byte(text))
	}
	if err == nil {
		m.written = text
	}
	return err
}

// carryLoss makes the store in dir report a loss if the store from which it is converted does.
func carryLoss(from *store, dir string) error {
	if readMarker(from).pendingLoss() == "" {
		return nil
	}
	return textfile.Replace(filepath.Join(dir, markerFile), []byte("converted\n"))
}
