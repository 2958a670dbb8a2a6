package placement

import "fmt"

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
