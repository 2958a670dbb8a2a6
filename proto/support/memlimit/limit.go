package memlimit

import (
	"io/fs"
	"math"
	"runtime/debug"
	"slices"
	"strings"
)

// None is the value of a limit that is not set or not known. The Go runtime uses the same value.
const None = math.MaxInt64

// Apply sets the memory limit of the Go runtime to 90% of the lowest cgroup limit, and returns the new limit.
// The rest is left for the program's code and for the kernel's socket buffers. Apply does nothing and returns
// None if no cgroup has a limit, or if environ sets GOMEMLIMIT, even to "off".
//
// Apply does not change the environment, so a binary that replaces this one reads the cgroups again.
func Apply(root fs.FS, environ []string) uint64 {
	limit := lowestLimit(root)
	if limit == None || slices.ContainsFunc(environ, setsGoLimit) {
		return None
	}
	limit -= limit / 10
	debug.SetMemoryLimit(int64(limit))
	return limit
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
	if kib := findNumber(readText(root, "proc/meminfo"), key); kib > 0 {
		return kib << 10
	}
	return None
}
