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

// killEnv is the environment variable that makes the test binary run as TestKill's child
// process.
const killEnv = "PLACEMENT_TEST_KILL"

// killBatch is the number of entries that the child process writes in each transaction.
const killBatch = 3

// writeUntilKilled appends entries to the store at path and prints each acknowledged index
// to standard output. It occasionally truncates the log, like a follower after a change of
// leader.
func writeUntilKilled(path string) {
	s, err := openStore(path)
	if err != nil {
		fmt.Println("error", err)
		return
	}
	last, err := s.LastIndex()
	for err == nil {
		if last%17 == 0 && last > 2*killBatch { // simulate a conflict: truncate the log and write again
			err = s.DeleteRange(last, last)
			last--
		}
		_ = s.StageCommitIndex(last)
		if err == nil {
			err = s.StoreLogs(entries(last+1, last+killBatch))
		}
		last += killBatch
		fmt.Println(last)
	}
	fmt.Println("error", err)
}

// TestKill repeatedly kills a process that is writing to the store. It verifies that all
// acknowledged entries are intact and in order, and that the commit index never points past
// the last entry.
func TestKill(t *testing.T) {
	testkit.SkipIfShort(t)
	rounds := 12
	if testkit.Sampled(t) {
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
