package memlimit

import (
	"io/fs"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
)

// None is the value of a limit that is not set or not known. The Go runtime uses the same value.
const None = math.MaxInt64

// appliedLimit is the limit that Apply has given to the Go runtime, or 0.
var appliedLimit atomic.Uint64

// Apply sets the memory limit of the Go runtime to 90% of the machine's memory or of the lowest cgroup limit,
// and returns the new limit. The rest is left for the program's code and for the kernel. Apply leaves the limit
// alone and returns None if neither size is known, or if environ sets GOMEMLIMIT, even to "off".
//
// Apply also sets NodeBytes to the smallest of three values: the machine's memory, GOMEMLIMIT, and 90% of the cgroup limit.
// If GOMEMLIMIT is set, the cgroup limit counts in full.
//
// Apply does not change the environment, so a binary that replaces this one reads the sizes again.
func Apply(root fs.FS, environ []string) uint64 {
	size, limit := Size(root), uint64(None)
	if !slices.ContainsFunc(environ, setsGoLimit) {
		group, machine := lowestLimit(root), readMachine(root, "MemTotal:")
		size, limit = min(withoutReserve(group), machine), withoutReserve(min(group, machine))
	}
	nodeBytes.Store(int64(orZero(size)))
	appliedLimit.Store(orZero(limit))
	if limit != None {
		debug.SetMemoryLimit(int64(limit))
	}
	return limit
}

// Adjust lowers the limit that Apply has set while other processes or the kernel's socket buffers leave less
// memory than that, and raises it again afterward. The runtime would otherwise let garbage grow into memory that
// does not exist. The room is the memory that the runtime holds plus the result of Available.
func Adjust(room uint64) {
	if limit := appliedLimit.Load(); limit > 0 {
		debug.SetMemoryLimit(int64(min(limit, room-room/20)))
	}
}

// Size returns the memory that the process may use, which is the lowest of the Go runtime's limit, the limits
// of the cgroups and the machine's memory.
func Size(root fs.FS) uint64 {
	return min(uint64(debug.SetMemoryLimit(-1)), lowestLimit(root), readMachine(root, "MemTotal:"))
}

// Available returns how much the process can allocate before it exhausts the machine or one of its cgroups.
func Available(root fs.FS) uint64 {
	available := readMachine(root, "MemAvailable:")
	for _, c := range Cgroups(root) {
		available = min(available, c.max-min(c.max, c.Used))
	}
	return available
}

func setsGoLimit(variable string) bool {
	name, value, _ := strings.Cut(variable, "=")
	return name == "GOMEMLIMIT" && value != ""
}

func lowestLimit(root fs.FS) uint64 {
	limit := uint64(None)
	for _, c := range Cgroups(root) {
		limit = min(limit, c.Limit)
	}
	return limit
}

func readMachine(root fs.FS, key string) uint64 {
	if text := readText(root, "proc/meminfo"); strings.Contains(text, key) { // MemAvailable can be 0
		return findNumber(text, key) << 10
	}
	return None
}

func withoutReserve(size uint64) uint64 {
	if size == None {
		return None
	}
	return size - size/10
}

func orZero(size uint64) uint64 {
	if size == None {
		return 0
	}
	return size
}
