package harness

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/sim/testbed"
	"hawser/tests/testkit"
)

// Footprint records which file descriptors a node has open and how many goroutines it runs,
// for detecting leaks.
type Footprint struct {
	goroutines int
	fds        []string
}

// Footprint returns a snapshot of the node's goroutine count and file descriptors.
func (h *Process) Footprint() Footprint {
	h.T.Helper()
	goroutines := int(h.Metric("go_goroutines"))
	fds, err := testbed.OpenFiles(h.process.Pid())
	failOnError(h.T, err)
	return Footprint{goroutines, fds}
}

// AwaitFootprint waits until the node has no more goroutines and file descriptors than in
// the given snapshot.
func (h *Process) AwaitFootprint(want Footprint) {
	h.T.Helper()
	var got Footprint
	if !testkit.Poll(func() bool {
		got = h.Footprint()
		return got.goroutines <= want.goroutines && len(got.fds) <= len(want.fds)
	}) {
		h.T.Errorf("after all clients closed: %d goroutines and %d descriptors, want at most %d and %d; "+
			"descriptors before: %q; after: %q",
			got.goroutines, len(got.fds), want.goroutines, len(want.fds),
			h.describeSockets(want.fds), h.describeSockets(got.fds))
	}
}

// describeSockets replaces the inode number of each open TCP socket with its local and
// remote ports.
func (h *Process) describeSockets(fds []string) []string {
	fds = slices.Clone(fds)
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", h.process.Pid(), table)) // see proc(5)
		for line := range strings.Lines(string(text)) {
			column := strings.Fields(line)
			if len(column) < 10 {
				continue
			}
			if i := slices.Index(fds, "socket:["+column[9]+"]"); i >= 0 {
				fds[i] = fmt.Sprintf("%s %d from %d", table, hexPort(column[1]), hexPort(column[2]))
			}
		}
	}
	return fds
}

// hexPort returns the port from an address such as 0100007F:1F90.
func hexPort(address string) (port uint64) {
	_, hex, _ := strings.Cut(address, ":")
	port, _ = strconv.ParseUint(hex, 16, 16)
	return port
}

// RSS returns the resident set size of the process in bytes.
func (h *Process) RSS() int {
	h.T.Helper()
	size, err := testbed.ResidentBytes(h.process.Pid())
	failOnError(h.T, err)
	return int(size)
}

// CPU returns the CPU time that the process has used.
func (h *Process) CPU() time.Duration {
	h.T.Helper()
	used, err := testbed.CPUTime(h.process.Pid())
	failOnError(h.T, err)
	return used
}

// SettledHeap waits for the node's live heap to stop shrinking and returns its size. A node
// retains the state of a closed connection for a while, so the heap must stay stable for
// longer than that period.
func (h *Process) SettledHeap() float64 {
	h.T.Helper()
	const (
		every = 100 * time.Millisecond
		quiet = 55       // number of consecutive stable samples required; they must span edge.header_timeout (5 s)
		noise = 16 << 10 // changes smaller than this many bytes are ignored
	)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	least := h.heap()
	for same := 0; same < quiet; same++ {
		<-ticker.C
		if now := h.heap(); now < least {
			if now < least-noise {
				same = 0
			}
			least = now
		}
	}
	return least
}

// heap returns the node's live heap size in bytes. It requires admin.pprof.
func (h *Process) heap() float64 {
	h.T.Helper()
	mustFinish(h.T, h.node.CollectGarbage)
	return h.Metric("go_memstats_heap_alloc_bytes")
}
