package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// Cgroup describes a control group that has a memory limit.
type Cgroup struct {
	// Limit is the usage at which the kernel throttles or kills the group's processes.
	Limit uint64
	// Used is the memory of all processes in the group, without the caches that the kernel can reclaim.
	Used uint64

	max uint64 // the usage at which the kernel kills a process, or None
}

// Cgroups returns the cgroups that limit the memory of the process, innermost first.
func Cgroups(root fs.FS) (all []Cgroup) {
	for line := range strings.Lines(readText(root, "proc/self/cgroup")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		h := version2
		if listsMemory(controllers) {
			h = version1
		} else if controllers != "" {
			continue
		}
		mount, own := h.locate(root, group)
		for dir := own; strings.HasPrefix(dir, mount) && dir != "."; dir = path.Dir(dir) {
			if c := h.read(root, dir); c.Limit != None {
				all = append(all, c)
			}
		}
	}
	return all
}

// hierarchy describes one version of the cgroup file system.
type hierarchy struct {
	fsType, usualMount string
	read               func(root fs.FS, dir string) Cgroup
}

var (
	version1 = hierarchy{"cgroup", "sys/fs/cgroup/memory", readVersion1}
	version2 = hierarchy{"cgroup2", "sys/fs/cgroup", readVersion2}
)

// locate returns the mount point of the hierarchy and the directory of a group. A container may mount
// only a subtree; see proc_pid_mountinfo(5).
func (h hierarchy) locate(root fs.FS, group string) (mount, dir string) {
	for line := range strings.Lines(readText(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		place, kind := strings.Fields(before), strings.Fields(after)
		if len(place) < 5 || len(kind) < 3 || kind[0] != h.fsType {
			continue
		}
		hasMemory := h.fsType == version2.fsType || listsMemory(kind[2])
		below, isVisible := strings.CutPrefix(group+"/", strings.TrimSuffix(place[3], "/")+"/")
		if hasMemory && isVisible {
			mount = strings.TrimPrefix(place[4], "/")
			return mount, path.Join(mount, below)
		}
	}
	return h.usualMount, path.Join(h.usualMount, group)
}

func listsMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

func readVersion1(root fs.FS, dir string) Cgroup {
	stat := readText(root, dir+"/memory.stat")
	inherited := findLimit(stat, "hierarchical_memory_limit ") // includes the ancestors that a container cannot see
	limit := min(findLimit(readText(root, dir+"/memory.limit_in_bytes"), ""), inherited)
	// memory.usage_in_bytes includes kernel caches, whose reclaimable part this version does not report.
	return Cgroup{Limit: limit, Used: findNumber(stat, "total_rss ") + findNumber(stat, "total_shmem "), max: limit}
}

func readVersion2(root fs.FS, dir string) Cgroup {
	c := Cgroup{max: findLimit(readText(root, dir+"/memory.max"), "")}
	c.Limit = min(c.max, findLimit(readText(root, dir+"/memory.high"), ""))
	if c.Limit == None {
		return c
	}
	stat, used := readText(root, dir+"/memory.stat"), findNumber(readText(root, dir+"/memory.current"), "")
	cache := findNumber(stat, "active_file ") + findNumber(stat, "inactive_file ") + findNumber(stat, "slab_reclaimable ")
	c.Used = used - min(used, cache)
	return c
}

// findLimit is like findNumber, but returns None if there is no limit. Version 2 then has the word "max",
// and version 1 has the largest multiple of the page size.
func findLimit(text, prefix string) uint64 {
	if n := findNumber(text, prefix); n > 0 && n < None/2 {
		return n
	}
	return None
}

// findNumber returns the number that follows the prefix on the first line that starts with it, or 0.
func findNumber(text, prefix string) uint64 {
	for line := range strings.Lines(text) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseUint(number, 10, 64) // 0 for a word
			return n
		}
	}
	return 0
}

func readText(root fs.FS, name string) string {
	text, _ := fs.ReadFile(root, name) // an unreadable file counts as empty
	return string(text)
}
