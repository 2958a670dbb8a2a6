package embedded

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// cacheID identifies the kernel's cache of a file. The result changes when the machine boots, and differs for
// a copy of the file or of its volume. It is empty if it cannot be determined.
func cacheID(f *os.File) string {
	boot, err := unix.Sysctl("kern.bootsessionuuid")
	var stat unix.Stat_t
	if err != nil || unix.Fstat(int(f.Fd()), &stat) != nil {
		return ""
	}
	return fmt.Sprintf("%s %d %d", boot, stat.Dev, stat.Ino)
}

// hasUniqueInodes is true, because APFS never reuses an inode number.
const hasUniqueInodes = true

// identify omits the birth time, which a copy can keep on this system.
func identify(f *os.File) fileID {
	var stat unix.Stat_t
	_ = unix.Fstat(int(f.Fd()), &stat) // otherwise, the file counts as a copy
	return fileID{Inode: stat.Ino}
}

// changeTime returns the time of the last change to a file or its attributes in Unix nanoseconds, or 0 if it is unknown.
func changeTime(path string) int64 {
	var stat unix.Stat_t
	if unix.Stat(path, &stat) != nil {
		return 0
	}
	return stat.Ctim.Nano()
}
