//go:build darwin || linux

package embedded

import (
	"fmt"
	"syscall"
)

// SpaceOf returns the capacity of the file system that contains path.
func SpaceOf(path string) (Space, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(path, &fs); err != nil {
		return Space{}, fmt.Errorf("fabric: cannot determine free space of %s: %w", path, err)
	}
	var file syscall.Stat_t
	if err := syscall.Stat(path, &file); err != nil {
		return Space{}, fmt.Errorf("fabric: cannot determine free space of %s: %w", path, err)
	}
	block := uint64(fs.Bsize)
	return Space{Free: fs.Bavail * block, Total: fs.Blocks * block, Device: uint64(file.Dev)}, nil
}
