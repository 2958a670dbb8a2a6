package handover

import (
	"errors"
	"math"
	"testing"
	"testing/fstest"
)

func TestAvailableMemory(t *testing.T) {
	const unit = "sys/fs/cgroup/system.slice/hawser.service/"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  uint64
	}{
		{"no limit", map[string]string{unit + "memory.max": "max\n", unit + "memory.current": "900\n"}, 4 << 10},
		{"a limit on the unit", map[string]string{unit + "memory.max": "1000\n", unit + "memory.current": "900\n"}, 100},
		{"page cache", map[string]string{unit + "memory.max": "1000\n", unit + "memory.current": "900\n", unit + "memory.stat": "anon 400\ninactive_file 300\nactive_file 200\n"}, 600},
		{"a limit on the slice", map[string]string{"sys/fs/cgroup/system.slice/memory.max": "500\n", "sys/fs/cgroup/system.slice/memory.current": "510\n"}, 0},
		{"a container", map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "500\n", "sys/fs/cgroup/memory.current": "100\n"}, 400},
	} {
		root := fstest.MapFS{
			"proc/meminfo":     {Data: []byte("MemTotal:   9 kB\nMemAvailable:   4 kB\n")},
			"proc/self/cgroup": {Data: []byte("0::/system.slice/hawser.service\n")},
		}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := availableMemory(root); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestCheckResources(t *testing.T) {
	if err := CheckResources(1 << 20); err != nil {
		t.Errorf("a small state: %v", err)
	}
	if err := CheckResources(math.MaxInt64); !errors.Is(err, ErrUnsupported) {
		t.Errorf("a state that exceeds the memory: got %v, want ErrUnsupported", err)
	}
}
