package server

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"time"
)

func TestParseMetrics(t *testing.T) {
	const text = `# HELP process_cpu_seconds_total CPU
process_cpu_seconds_total 1.25
process_resident_memory_bytes 1.048576e+06
go_memstats_heap_alloc_bytes 1000
go_memstats_stack_inuse_bytes 200
go_memstats_mspan_inuse_bytes 1
go_memstats_mcache_inuse_bytes 2
go_memstats_buck_hash_sys_bytes 4
go_memstats_gc_sys_bytes 8
go_memstats_other_sys_bytes 16
hawser_conns{shard="0"} 7
`
	got, err := parseMetrics(strings.NewReader(text))
	want := Usage{CPU: 1250 * time.Millisecond, RSS: 1 << 20, Heap: 1000, Stack: 200, Runtime: 31, Go: true}
	if err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	for _, bad := range []string{"", "process_cpu_seconds_total x\n", "go_memstats_heap_alloc_bytes 1\n"} {
		if _, err := parseMetrics(strings.NewReader(bad)); err == nil {
			t.Errorf("%q: no error", bad)
		}
	}
}

func TestProcMeter(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has /proc")
	}
	got, err := NewMeter("", os.Getpid()).Read(t.Context())
	if err != nil || got.CPU <= 0 || got.RSS < 1<<20 {
		t.Errorf("got %+v, %v, want some CPU time and at least 1 MiB", got, err)
	}
	const unusedPid = 1 << 23 // above PID_MAX_LIMIT
	if _, err := NewMeter("", unusedPid).Read(t.Context()); err == nil {
		t.Error("a missing process was measured")
	}
}

func TestParseMeminfo(t *testing.T) {
	const text = "MemTotal:       24689804 kB\nMemAvailable:   22097128 kB\nSlab:             382640 kB\n" +
		"HugePages_Total:       0\n"
	got, ok := parseMeminfo(text)
	if want := (Memory{Available: 22097128 << 10, Slab: 382640 << 10}); !ok || got != want {
		t.Errorf("got %+v, %v, want %+v", got, ok, want)
	}
	for _, bad := range []string{"", "Slab: 1 kB\n", strings.Replace(text, "382640", "many", 1)} {
		if _, ok := parseMeminfo(bad); ok {
			t.Errorf("%q: no error", bad)
		}
	}
}
