package machine

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"hawser/tests/testkit"
)

const blockDir = "nats-cluster/jetstream/$G/streams/S/msgs/"

func (m *Machine) writeFile(t *testing.T, name, content string) os.FileInfo {
	t.Helper()
	path := filepath.Join(m.dir(), name)
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(t, os.WriteFile(path, []byte(content), 0o600))
	check(t, os.Chtimes(path, time.Time{}, time.Unix(int64(len(content)), 0)))
	_, info := m.readFile(t, name)
	return info
}

func (m *Machine) readFile(t *testing.T, name string) (string, os.FileInfo) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(m.dir(), name))
	check(t, err)
	info, err := os.Stat(filepath.Join(m.dir(), name))
	check(t, err)
	return string(content), info
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A crashed process goes on writing, both by path and through its open files.
func TestUntouchedDiskKeepsItsFiles(t *testing.T) {
	m := &Machine{Disk: t.TempDir()}
	before := map[string]os.FileInfo{"open": m.writeFile(t, "open", "old"), "idle": m.writeFile(t, "idle", "old")}
	open, err := os.OpenFile(filepath.Join(m.dir(), "open"), os.O_WRONLY|os.O_APPEND, 0)
	check(t, err)
	defer open.Close()
	crashedDir := m.dir()
	m.lives++
	check(t, m.prepareDisk(crashedDir, Untouched))
	_, err = open.WriteString("late")
	check(t, err)
	check(t, os.Remove(filepath.Join(crashedDir, "idle")))
	check(t, m.undoLateWrites())
	for name, original := range before {
		content, info := m.readFile(t, name)
		if content != "old" || !os.SameFile(info, original) {
			t.Errorf("%s: got %q, same inode %v, want the original file", name, content, os.SameFile(info, original))
		}
	}
	if _, info := m.readFile(t, "idle"); !info.ModTime().Equal(before["idle"].ModTime()) {
		t.Error("a file that nobody has changed was written")
	}
}

func TestRestoreStores(t *testing.T) {
	for _, method := range []RestoreMethod{ReplaceDirectory, OverwriteAll, OverwriteChanged} {
		testkit.Bubble(t, func(t *testing.T) {
			m := &Machine{Disk: t.TempDir()}
			original := m.writeFile(t, blockDir+"1.blk", "old")
			held, err := os.Open(filepath.Join(m.dir(), blockDir+"1.blk")) // a new file cannot reuse this inode
			check(t, err)
			defer held.Close()
			check(t, m.SaveStores())
			m.writeFile(t, blockDir+"1.blk", "newer")
			m.writeFile(t, blockDir+"2.blk", "newer")
			check(t, m.RestoreStores(method))
			content, info := m.readFile(t, blockDir+"1.blk")
			if content != "old" || !info.ModTime().Equal(original.ModTime()) {
				t.Errorf("%s: got %q of %v, want %q of %v", method, content, info.ModTime(), "old", original.ModTime())
			}
			if got, want := os.SameFile(info, original), method != ReplaceDirectory; got != want {
				t.Errorf("%s: the inode is the same: got %v, want %v", method, got, want)
			}
			if blocks, err := m.listBlocks("S"); len(blocks) != 1 {
				t.Errorf("%s: got the blocks %v, %v, want one", method, blocks, err)
			}
		})
	}
}

func TestDamageBlock(t *testing.T) {
	intact := bytes.Repeat([]byte("x"), 4*sectorBytes)
	for harm, want := range map[Harm]int{ZeroedSector: sectorBytes, FlippedBit: 1, DeletedFile: len(intact)} {
		for name, isNewest := range map[string]bool{"9.blk": false, "10.blk": true} {
			testkit.Bubble(t, func(t *testing.T) {
				m := &Machine{Disk: t.TempDir()}
				m.writeFile(t, blockDir+"9.blk", string(intact))
				m.writeFile(t, blockDir+"10.blk", string(intact))
				_, err := m.DamageBlock(Damage{Harm: harm, Stream: "S", IsNewest: isNewest})
				check(t, err)
				content, _ := os.ReadFile(filepath.Join(m.dir(), blockDir, name)) // a deleted file has no content
				if got := len(intact) - bytes.Count(content, []byte("x")); got != want {
					t.Errorf("%s in %s: got %d lost bytes, want %d", harm, name, got, want)
				}
			})
		}
	}
}
