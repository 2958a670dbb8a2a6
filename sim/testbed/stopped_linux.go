package testbed

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// allThreadsStopped reports whether every thread of a process has stopped or exited.
func allThreadsStopped(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil {
		return false
	}
	for _, name := range threads {
		stat, err := os.ReadFile(name)
		if err != nil {
			continue // the thread has exited
		}
		_, state, _ := strings.Cut(string(stat), ") ") // in the stat file, the thread state follows the program name
		if !strings.HasPrefix(state, "T") && !strings.HasPrefix(state, "Z") {
			return false
		}
	}
	return true
}
