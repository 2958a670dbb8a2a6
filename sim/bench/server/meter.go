package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"hawser/sim/testbed"
)

// Usage is a snapshot of a server process's CPU and memory usage.
type Usage struct {
	CPU     time.Duration // user and system time since the process started
	RSS     int64         // resident set size in bytes
	Heap    int64         // bytes in live and unswept heap objects
	Stack   int64         // bytes of goroutine stacks
	Runtime int64         // bytes of other Go runtime overhead
	Go      bool          // true if the Heap, Stack and Runtime fields are valid
}

// User returns the amount of memory held by the Go runtime, excluding program code and
// kernel caches.
func (u Usage) User() int64 { return u.Heap + u.Stack + u.Runtime }

// add adds the given usage to u. The boolean field named Go is copied instead.
func (u *Usage) add(other Usage) {
	u.CPU += other.CPU
	u.RSS += other.RSS
	u.Heap += other.Heap
	u.Stack += other.Stack
	u.Runtime += other.Runtime
	u.Go = other.Go
}

// Meter reads the resource usage of a server.
type Meter interface {
	Read(ctx context.Context) (Usage, error)
	// Collect forces a garbage collection if the server supports it.
	Collect(ctx context.Context)
}

// NewMeter returns a meter that reads from /proc if pid is set, and from the admin endpoint
// otherwise. Only the admin endpoint works across hosts and reports the Go heap. If both
// pid and admin are unset, NewMeter returns NoMeter.
func NewMeter(admin string, pid int) Meter {
	switch {
	case pid > 0:
		return procMeter{pid}
	case admin != "":
		return metricsMeter{strings.TrimSuffix(admin, "/")}
	}
	return NoMeter{}
}

// ErrNoMeter is returned by NoMeter.Read.
var ErrNoMeter = errors.New("bench: cannot measure the server; pass --admin or --pid")

// NoMeter is the Meter for a server whose resource usage cannot be measured.
type NoMeter struct{}

// Read implements Meter.
func (NoMeter) Read(context.Context) (Usage, error) { return Usage{}, ErrNoMeter }

// Collect implements Meter.
func (NoMeter) Collect(context.Context) {}

// Meters reports the combined resource usage of several servers.
type Meters []Meter

// Read implements Meter.
func (m Meters) Read(ctx context.Context) (sum Usage, err error) {
	for _, one := range m {
		u, err := one.Read(ctx)
		if err != nil {
			return Usage{}, err
		}
		sum.add(u)
	}
	return sum, nil
}

// Collect implements Meter.
func (m Meters) Collect(ctx context.Context) {
	for _, one := range m {
		one.Collect(ctx)
	}
}

// metricsMeter reads Prometheus metrics.
type metricsMeter struct{ admin string }

// Read implements Meter.
func (m metricsMeter) Read(ctx context.Context) (Usage, error) {
	response, err := get(ctx, m.admin+"/metrics")
	if err != nil {
		return Usage{}, err
	}
	defer response.Body.Close()
	return parseMetrics(response.Body)
}

// Collect implements Meter by requesting a heap profile, which requires admin.pprof. If
// that setting is disabled, measurements include uncollected garbage.
func (m metricsMeter) Collect(ctx context.Context) {
	for range 2 { // the second garbage collection frees objects held by finalizers and pools
		response, err := get(ctx, m.admin+"/debug/pprof/heap?gc=1")
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
	}
}

// get sends a GET request and returns an error for any status other than 200.
func get(ctx context.Context, url string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	request.Close = true // an idle connection would increase the server's memory usage
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, fmt.Errorf("bench: %s responded with %s", url, response.Status)
	}
	return response, nil
}

// parseMetrics extracts a Usage from metrics in the Prometheus text format.
func parseMetrics(r io.Reader) (Usage, error) {
	m, err := testbed.ParseMetrics(r)
	if err != nil {
		return Usage{}, fmt.Errorf("bench: metrics: %w", err)
	}
	seconds, hasCPU := m["process_cpu_seconds_total"]
	if !hasCPU {
		return Usage{}, errors.New("bench: the server does not export process_cpu_seconds_total; pass --pid instead")
	}
	heap, isGo := m["go_memstats_heap_alloc_bytes"]
	u := Usage{
		CPU:   time.Duration(seconds * float64(time.Second)),
		RSS:   int64(m["process_resident_memory_bytes"]),
		Heap:  int64(heap),
		Stack: int64(m["go_memstats_stack_inuse_bytes"]),
		Go:    isGo,
	}
	for _, name := range []string{"mspan_inuse", "mcache_inuse", "buck_hash_sys", "gc_sys", "other_sys"} {
		u.Runtime += int64(m["go_memstats_"+name+"_bytes"])
	}
	return u, nil
}

// procMeter reads the resource usage of a local process from the kernel.
type procMeter struct{ pid int }

// Read implements Meter.
func (m procMeter) Read(context.Context) (Usage, error) {
	rss, rssErr := testbed.ResidentBytes(m.pid)
	cpu, cpuErr := testbed.CPUTime(m.pid)
	if err := cmp.Or(rssErr, cpuErr); err != nil {
		return Usage{}, fmt.Errorf("bench: server process: %w", err)
	}
	return Usage{CPU: cpu, RSS: rss}, nil
}

// Collect implements Meter.
func (procMeter) Collect(context.Context) {}

// Memory holds values from /proc/meminfo, in bytes. See proc_meminfo(5).
type Memory struct {
	Available int64 // memory available to new processes without swapping
	Slab      int64 // kernel data structures, such as sockets and epoll items
}

// ReadMemory reads /proc/meminfo. ok is false if the file is unavailable.
func ReadMemory() (m Memory, ok bool) {
	text, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return Memory{}, false
	}
	return parseMeminfo(string(text))
}

func parseMeminfo(text string) (m Memory, ok bool) {
	fields := map[string]*int64{"MemAvailable": &m.Available, "Slab": &m.Slab}
	found := 0
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		field := fields[name]
		if field == nil {
			continue
		}
		kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
		if err != nil {
			return Memory{}, false
		}
		*field = kib << 10
		found++
	}
	return m, found == len(fields)
}
