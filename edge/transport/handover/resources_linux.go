package handover

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// CheckResources returns an error if this process could not store a state of the given size, or
// could not run its own binary again. Exec and a rollback need both after the sockets have been
// released, when a failure would end the process.
func CheckResources(stateBytes uint64) error {
	fd, err := unix.MemfdCreate(memfdName+"-check", unix.MFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("%w: the node may not call memfd_create (%w); check SystemCallFilter in its systemd unit, or its seccomp profile", ErrUnsupported, err)
	}
	defer unix.Close(fd)
	if err := unix.Ftruncate(fd, int64(stateBytes)); err != nil { // allocates no memory
		return fmt.Errorf("%w: the node cannot create a file of %d MiB for its state (%w); check LimitFSIZE or ulimit -f", ErrUnsupported, stateBytes>>20, err)
	}
	if available := availableMemory(os.DirFS("/")); available < stateBytes {
		return fmt.Errorf("%w: copying the node's state may take %d MiB of memory, but only %d MiB are available", ErrUnsupported, stateBytes>>20, available>>20)
	}
	if err := unix.Access("/proc/self/exe", unix.X_OK); err != nil {
		return fmt.Errorf("%w: the running binary is no longer executable (%w), so a rollback would fail", ErrUnsupported, err)
	}
	return nil
}

// availableMemory returns how many bytes the process can allocate before it exhausts the machine
// or one of its cgroups. It ignores the limits that it cannot read, such as those of cgroup v1.
func availableMemory(root fs.FS) uint64 {
	available := uint64(math.MaxUint64)
	if kib, ok := readNumber(root, "proc/meminfo", "MemAvailable:"); ok {
		available = kib << 10
	}
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		group, isV2 := strings.CutPrefix(strings.TrimSpace(line), "0::")
		if !isV2 {
			continue
		}
		for dir := path.Join("sys/fs/cgroup", group); strings.HasPrefix(dir, "sys/fs/cgroup"); dir = path.Dir(dir) {
			limit, limited := readNumber(root, dir+"/memory.max", "") // "max" if there is no limit
			if !limited {
				continue
			}
			used, _ := readNumber(root, dir+"/memory.current", "")
			active, _ := readNumber(root, dir+"/memory.stat", "active_file ")
			inactive, _ := readNumber(root, dir+"/memory.stat", "inactive_file ")
			used -= min(used, active+inactive) // the kernel reclaims the page cache first
			available = min(available, limit-min(limit, used))
		}
	}
	return available
}

// readNumber returns the number that follows the prefix on the first line that starts with it.
func readNumber(root fs.FS, name, prefix string) (uint64, bool) {
	text, _ := fs.ReadFile(root, name)
	for line := range strings.Lines(string(text)) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, err := strconv.ParseUint(number, 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}
