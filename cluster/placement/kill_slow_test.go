//go:build slow

package placement

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/hashicorp/raft"

	"hawser/tests/testkit"
)

// TestKill repeatedly kills a process that is writing to the store. It verifies that all
// acknowledged entries are intact and in order, and that the commit index never points past
// the last entry.
func TestKill(t *testing.T) {
	rounds := 12
	if testkit.Sampled() {
		rounds = 3
	}
	path := filepath.Join(t.TempDir(), "raft.db")
	for round := range rounds {
		acknowledged := runAndKill(t, path, 10+7*round)
		checkAfterKill(t, path, acknowledged)
	}
}

// runAndKill starts the child process and kills it after it has printed the given number of
// lines.
func runAndKill(t *testing.T, path string, lines int) (acknowledged uint64) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.Command(self)
	child.Env = append(os.Environ(), killEnv+"="+path)
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	scanner := bufio.NewScanner(out)
	for seen := 0; scanner.Scan(); seen++ {
		n, err := strconv.ParseUint(scanner.Text(), 10, 64)
		if err != nil {
			t.Errorf("the writer says %q", scanner.Text())
			break
		}
		acknowledged = n
		if seen == lines {
			_ = child.Process.Kill() // sends SIGKILL; earlier output can still be read
		}
	}
	_ = child.Wait()
	return acknowledged
}

func checkAfterKill(t *testing.T, path string, acknowledged uint64) {
	t.Helper()
	s, err := openStore(path)
	if err != nil {
		t.Fatalf("after kill -9: %v", err)
	}
	defer s.Close()
	last, err := s.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	// One unacknowledged transaction may have completed. It may have appended a batch or
	// deleted the last entry.
	if last+1 < acknowledged || last > acknowledged+killBatch {
		t.Fatalf("last index %d, acknowledged %d: want all of it, and at most one transaction more", last, acknowledged)
	}
	var entry raft.Log
	for i := uint64(1); i <= last; i++ {
		if err := s.GetLog(i, &entry); err != nil || string(entry.Data) != fmt.Sprintf("entry %d", i) {
			t.Fatalf("entry %d: %q, %v", i, entry.Data, err)
		}
	}
	if commit, err := s.GetCommitIndex(); err != nil || commit > last {
		t.Fatalf("commit index %d of %d, %v", commit, last, err)
	}
}
