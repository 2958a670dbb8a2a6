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

// identify omits the birth time, which a copy can keep on this system. APFS never reuses an inode number.
func identify(f *os.File) fileID {
	var stat unix.Stat_t
	_ = unix.Fstat(int(f.Fd()), &stat) // otherwise, the file counts as a copy
	return fileID{Inode: stat.Ino}
}
