package host

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func TestMemoryNearLimit(t *testing.T) {
	for _, c := range []struct {
		name                           string
		needed, garbage, cache, others uint64 // MiB of 100
		want                           string
	}{
		{"garbage", 50, 40, 0, 5, ""},
		{"page cache", 20, 0, 80, 0, ""},
		{"live objects", 88, 2, 0, 0, "the node needs 88 MiB of memory, and its limit is 100 MiB"},
		{"other processes", 30, 5, 5, 60, "the node's cgroup needs 90 MiB of memory, and its limit is 100 MiB"},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":             {Data: []byte("0::/\n")},
			"sys/fs/cgroup/memory.max":     {Data: fmt.Appendln(nil, 100<<20)},
			"sys/fs/cgroup/memory.current": {Data: fmt.Appendln(nil, (c.needed+c.garbage+c.cache+c.others)<<20)},
			"sys/fs/cgroup/memory.stat":    {Data: fmt.Appendln(nil, "active_file", c.cache<<20)},
		}
		m := MemoryLimit{root: root}
		for i := range memorySamples {
			if got := m.Troubles(); got != nil {
				t.Errorf("%s: got %v after only %d samples", c.name, got, i)
			}
			m.takeSample(c.needed<<20, c.garbage<<20)
		}
		var got string
		for _, trouble := range m.Troubles() {
			got, _, _ = strings.Cut(trouble.GetWhat(), ";")
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		clear(root)
		m.takeSample(c.needed<<20, c.garbage<<20)
		if got := m.Troubles(); got != nil {
			t.Errorf("%s: got %v after the limit was removed", c.name, got)
		}
	}
}

func TestMemoryOfASharedMachine(t *testing.T) {
	for _, c := range []struct {
		name                       string
		needed, garbage, available uint64 // MiB of 1000
		want                       string
	}{
		{"a small node on a busy machine", 50, 10, 80, ""},
		{"garbage", 400, 450, 50, ""},
		{"other processes or socket buffers", 400, 20, 30, "the node needs 400 MiB of memory, and its limit is 450 MiB"},
		{"nothing available", 400, 0, 0, "the node needs 400 MiB of memory, and its limit is 400 MiB"},
	} {
		meminfo := fmt.Appendf(nil, "MemTotal: %d kB\nMemAvailable: %d kB\n", 1000<<10, c.available<<10)
		m := MemoryLimit{root: fstest.MapFS{"proc/meminfo": {Data: meminfo}}}
		for range memorySamples {
			m.takeSample(c.needed<<20, c.garbage<<20)
		}
		var got string
		for _, trouble := range m.Troubles() {
			got, _, _ = strings.Cut(trouble.GetWhat(), ";")
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
