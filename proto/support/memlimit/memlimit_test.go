package memlimit

import (
	"runtime/debug"
	"slices"
	"testing"
	"testing/fstest"
)

// files returns a file system, given pairs of a name and a text.
func files(pairs ...string) fstest.MapFS {
	root := fstest.MapFS{}
	for pair := range slices.Chunk(pairs, 2) {
		root[pair[0]] = &fstest.MapFile{Data: []byte(pair[1] + "\n")}
	}
	return root
}

const (
	own, mounts = "proc/self/cgroup", "proc/self/mountinfo"
	v1, v2      = "sys/fs/cgroup/memory/", "sys/fs/cgroup/"
	meminfo     = "proc/meminfo"
	unlimited   = "9223372036854771712"
)

func TestCgroups(t *testing.T) {
	for _, c := range []struct {
		name string
		root fstest.MapFS
		want []Cgroup
	}{
		{"not Linux", files(), nil},
		{"damaged files", files(own, "x\n0::/", mounts, "1 - cgroup2", v2+"memory.max", "-1"), nil},
		{"a group outside the namespace", files(own, "0::/../a", v2+"memory.max", "500"), nil},
		{"v2 without a limit", files(own, "0::/a", v2+"a/memory.max", "max"), nil},
		{"v2 nested", files(own, "0::/a/b/c", v2+"a/b/c/memory.max", "900", v2+"a/memory.max", "500"),
			[]Cgroup{{900, 0, 900}, {500, 0, 500}}},
		{"v2 throttled", files(own, "0::/", v2+"memory.max", "max", v2+"memory.high", "400"),
			[]Cgroup{{400, 0, None}}},
		{"v2 full of cache", files(own, "0::/", v2+"memory.max", "900", v2+"memory.current", "900",
			v2+"memory.stat", "file 600\nshmem 100\ninactive_file 300\nactive_file 200\nslab_reclaimable 50"),
			[]Cgroup{{900, 350, 900}}},
		{"v2 mounted elsewhere", files(own, "0::/a", "cg/a/memory.max", "500",
			mounts, "1 1 0:1 / /cg rw shared:4 - cgroup2 none rw"),
			[]Cgroup{{500, 0, 500}}},
		{"v1 without a limit", files(own, "4:memory:/", v1+"memory.limit_in_bytes", unlimited), nil},
		{"v1 beside v2", files(own, "5:cpu:/b\n4:memory:/a\n0::/", v1+"a/memory.limit_in_bytes", "900",
			v1+"a/memory.stat", "rss 1\ntotal_cache 600\ntotal_rss_huge 2\ntotal_rss 300\ntotal_shmem 50"),
			[]Cgroup{{900, 350, 900}}},
		{"v1 with a hidden parent", files(own, "4:memory:/pod/a", v1+"memory.limit_in_bytes", unlimited,
			v1+"memory.stat", "hierarchical_memory_limit 500"),
			[]Cgroup{{500, 0, 500}}},
		{"v1 nested in a container", files(own, "4:blkio,memory:/box/a", "m/a/memory.limit_in_bytes", "500",
			mounts, "1 1 0:1 /box /c rw - cgroup none rw,cpu\n2 1 0:2 /box /m rw - cgroup none rw,blkio,memory"),
			[]Cgroup{{500, 0, 500}}},
	} {
		if got := Cgroups(c.root); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// restoreAfter undoes the effects of Apply when the test ends.
func restoreAfter(t *testing.T) {
	limit := debug.SetMemoryLimit(-1)
	t.Cleanup(func() {
		Apply(files(), nil)
		debug.SetMemoryLimit(limit)
	})
}

func TestApply(t *testing.T) {
	restoreAfter(t)
	machine := files(meminfo, "MemTotal:  1000000 kB")
	limited := files(own, "0::/a", v2+"a/memory.max", "2000000000", v2+"memory.max", "1000000000")
	for _, c := range []struct {
		name, variable string
		root           fstest.MapFS
		before, after  int64
		size           int64
	}{
		{"nothing is known", "", files(), None, None, UsualBytes},
		{"no cgroup", "", machine, None, 9216e5, 1024e6},
		{"a cgroup above the machine", "", files(meminfo, "MemTotal: 1000000 kB", own, "0::/", v2+"memory.max", "2000000000"), None, 9216e5, 1024e6},
		{"a limit above the machine", "GOMEMLIMIT=2000000000", machine, 2e9, 2e9, 1024e6},
		{"nested limits", "GOGC=50", limited, None, 9e8, 9e8},
		{"an empty variable", "GOMEMLIMIT=", limited, None, 9e8, 9e8},
		{"the operator's limit", "GOMEMLIMIT=500000000", limited, 5e8, 5e8, 5e8},
		{"turned off", "GOMEMLIMIT=off", limited, None, None, 1e9},
	} {
		debug.SetMemoryLimit(c.before)
		Apply(c.root, []string{c.variable})
		if after, size := debug.SetMemoryLimit(-1), NodeBytes(); after != c.after || size != c.size {
			t.Errorf("%s: got limit %d and size %d, want %d and %d", c.name, after, size, c.after, c.size)
		}
	}
}

func TestAdjust(t *testing.T) {
	restoreAfter(t)
	root := files(own, "0::/", v2+"memory.max", "1000000000")
	Apply(root, nil)
	for _, c := range []struct{ room, want uint64 }{{6e8, 57e7}, {1e9, 9e8}, {None, 9e8}} {
		if Adjust(c.room); Size(root) != c.want {
			t.Errorf("room %d: got limit %d, want %d", c.room, Size(root), c.want)
		}
	}
	Apply(root, []string{"GOMEMLIMIT=900000000"})
	if Adjust(6e8); Size(root) != 9e8 {
		t.Errorf("got limit %d, want the operator's", Size(root))
	}
}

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
		if got := Available(root); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
