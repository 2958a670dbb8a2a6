package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// DisableCoreDumps keeps the memory of the process, which contains keys, out of core dumps.
//
// Linux ignores the size limit if it pipes the dump to a crash handler, so the function also clears
// the mask of the mappings to dump; see core(5). It does not use PR_SET_DUMPABLE, which would make
// the process's files in /proc unreadable to the process itself.
func DisableCoreDumps() error {
	limitErr := os.NewSyscallError("setrlimit", syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}))
	filter, err := os.OpenFile("/proc/self/coredump_filter", os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) { // not Linux, or a kernel without core dumps
		return limitErr
	}
	if err == nil {
		_, err = filter.WriteString("0")
		filter.Close()
	}
	return errors.Join(limitErr, err)
}

// BytesRead returns the number of bytes that the process has read from files and sockets. It
// returns 0 if the system does not report that number.
func BytesRead() (n uint64) {
	text, _ := os.ReadFile("/proc/self/io") // see proc_pid_io(5)
	_, _ = fmt.Sscanf(string(text), "rchar: %d", &n)
	return n
}
