package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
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
	var u Usage
	seconds := -1.0
	fields := map[string]func(float64){
		"process_cpu_seconds_total":     func(v float64) { seconds = v },
		"process_resident_memory_bytes": func(v float64) { u.RSS = int64(v) },
		"go_memstats_heap_alloc_bytes":  func(v float64) { u.Heap, u.Go = int64(v), true },
		"go_memstats_stack_inuse_bytes": func(v float64) { u.Stack = int64(v) },
	}
	for _, name := range []string{"mspan_inuse", "mcache_inuse", "buck_hash_sys", "gc_sys", "other_sys"} {
		fields["go_memstats_"+name+"_bytes"] = func(v float64) { u.Runtime += int64(v) }
	}
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), " ")
		set := fields[name]
		if set == nil {
			continue
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil {
			return Usage{}, fmt.Errorf("bench: metric %s: %w", name, err)
		}
		set(v)
	}
	if err := lines.Err(); err != nil {
		return Usage{}, fmt.Errorf("bench: metrics: %w", err)
	}
	if seconds < 0 {
		return Usage{}, errors.New("bench: the server does not export process_cpu_seconds_total; pass --pid instead")
	}
	u.CPU = time.Duration(seconds * float64(time.Second))
	return u, nil
}

// procMeter reads the resource usage of a local process from /proc. See proc(5).
type procMeter struct{ pid int }

// Read implements Meter.
func (m procMeter) Read(context.Context) (Usage, error) {
	dir := filepath.Join("/proc", strconv.Itoa(m.pid))
	stat, err := os.ReadFile(filepath.Join(dir, "stat"))
	if err != nil {
		return Usage{}, fmt.Errorf("bench: server process: %w", err)
	}
	return parseStat(string(stat))
}

// Collect implements Meter.
func (procMeter) Collect(context.Context) {}

// parseStat extracts utime, stime and rss from the contents of /proc/PID/stat. It skips the
// parenthesized process name, which may contain any character.
func parseStat(stat string) (Usage, error) {
	const (
		hertz  = 100 // USER_HZ on every Linux platform that Go supports
		utime  = 14 - 3
		stime  = 15 - 3
		rss    = 24 - 3
		fields = rss + 1
	)
	f := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(f) < fields {
		return Usage{}, fmt.Errorf("bench: /proc stat has %d fields", len(f))
	}
	var n [fields]int64
	for _, i := range []int{utime, stime, rss} {
		var err error
		if n[i], err = strconv.ParseInt(f[i], 10, 64); err != nil {
			return Usage{}, fmt.Errorf("bench: /proc stat: %w", err)
		}
	}
	return Usage{
		CPU: time.Duration(n[utime]+n[stime]) * time.Second / hertz,
		RSS: n[rss] * int64(os.Getpagesize()),
	}, nil
}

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
