package testbed

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ResidentBytes returns the resident set size of a process. It requires Linux.
func ResidentBytes(pid int) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	var kibibytes int64
	if _, err := fmt.Sscan(rest, &kibibytes); err != nil {
		return 0, fmt.Errorf("read VmRSS of process %d: %w", pid, err)
	}
	return kibibytes << 10, nil
}

// OpenFiles returns a sorted list of the files and sockets that a process has open. It requires Linux.
func OpenFiles(pid int) (all []string, err error) {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if at, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil { // skip descriptors that were just closed
			all = append(all, at)
		}
	}
	slices.Sort(all)
	return all, nil
}
