package embedded

import (
	"os"
	"path/filepath"
	"testing"

	"hawser/tests/testkit"
)

// withoutBirthTime imitates a file system that has no birth times, and always reuses the inode number.
func withoutBirthTime(*os.File) fileID { return fileID{Inode: 12} }

// runWithoutBirthTimes saves the counts twice, as a process does. It reports whether it has found a copy.
func runWithoutBirthTimes(t *testing.T, s *store) (isCopy bool) {
	t.Helper()
	c := readCounts(s, withoutBirthTime)
	for last := range uint64(2) {
		c.set(poweredStream, count{Last: last})
		if err := c.save(); err != nil {
			t.Fatal(err)
		}
	}
	return c.isCopy
}

func TestCopyIsRecognizedWithoutBirthTimes(t *testing.T) {
	s := &store{dir: t.TempDir()}
	for range 2 {
		if runWithoutBirthTimes(t, s) {
			t.Fatal("an ordinary start counts as a restore")
		}
	}
	saved := map[string][]byte{}
	for _, entry := range must(os.ReadDir(s.dir)) {
		saved[entry.Name()] = must(os.ReadFile(filepath.Join(s.dir, entry.Name())))
	}
	if len(saved) != 2 {
		t.Errorf("got %d files, want the counts and one anchor", len(saved))
	}
	copiedAt, clock := changeTime(s.dir), filepath.Join(t.TempDir(), "clock")
	testkit.Eventually(t, "the clock of the file system has advanced", func() bool {
		return os.WriteFile(clock, []byte{0}, 0o600) == nil && changeTime(clock) > copiedAt
	})
	runWithoutBirthTimes(t, s)
	for name, contents := range saved { // like rsync, which passes over the unchanged files
		if have, err := os.ReadFile(filepath.Join(s.dir, name)); err == nil && string(have) == string(contents) {
			continue
		}
		if err := os.WriteFile(filepath.Join(s.dir, name), contents, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if !runWithoutBirthTimes(t, s) {
		t.Error("the restored copy counts as the original")
	}
	if runWithoutBirthTimes(t, s) {
		t.Error("the next start counts as a restore too")
	}
}

func TestDoubtfulCountsAreACopy(t *testing.T) {
	for name, id := range map[string]fileID{"written by release 0.7.0": {Inode: 12}, "birth time no longer reported": {Inode: 12, Born: 1}} {
		if (countsContents{File: id}).isOriginal(t.TempDir(), withoutBirthTime(nil)) {
			t.Errorf("%s: the file counts as the original", name)
		}
	}
}
