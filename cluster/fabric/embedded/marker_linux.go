package embedded

import (
	"bytes"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// cacheID identifies the kernel's cache of a file. The result changes when the machine boots, and differs for
// a copy of the file or of its volume. It is empty if it cannot be determined.
func cacheID(f *os.File) string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	var stat unix.Stat_t
	if err != nil || unix.Fstat(int(f.Fd()), &stat) != nil {
		return ""
	}
	if unix.Major(uint64(stat.Dev)) == 0 {
		stat.Dev = 0 // a container's file system gets a new number with each mount
	}
	born := birthTime(f) // a copy can reuse the inode number
	return fmt.Sprintf("%s %d %d %d.%09d", bytes.TrimSpace(boot), stat.Dev, stat.Ino, born.Sec, born.Nsec)
}

// hasUniqueInodes is false, because file systems reuse the inode numbers of deleted files.
const hasUniqueInodes = false

func identify(f *os.File) fileID {
	var stat unix.Stat_t
	_ = unix.Fstat(int(f.Fd()), &stat) // otherwise, the file counts as a copy
	born := birthTime(f)
	return fileID{Inode: stat.Ino, Born: born.Sec*int64(time.Second) + int64(born.Nsec)}
}

// birthTime returns zero if the system does not provide the time.
func birthTime(f *os.File) unix.StatxTimestamp {
	var extended unix.Statx_t
	_ = unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME, &extended)
	return extended.Btime
}

// changeTime returns the time of the last change to a file or its attributes in Unix nanoseconds, or 0 if it is unknown.
func changeTime(path string) int64 {
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil {
		return 0
	}
	return stat.Ctim.Nano()
}
