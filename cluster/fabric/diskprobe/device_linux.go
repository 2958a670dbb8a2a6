package diskprobe

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// deviceFaults are the further errors with which Linux fails any operation on a file. The block layer returns the first
// five (see blk_errors in block/blk-core.c), a damaged file system the next two, and a FUSE mount without its process the last.
var deviceFaults = []unix.Errno{
	unix.ENODATA, unix.ETIMEDOUT, unix.ENOLINK, unix.EREMOTEIO, unix.EBADE, unix.EUCLEAN, unix.EBADMSG, unix.ENOTCONN,
}

// deviceWrites returns a function that counts the writes that the device under a directory has completed. The second
// result of that function is false for a file system without a single block device, such as NFS, ZFS or Btrfs.
func deviceWrites(dir string) func() (uint64, bool) {
	var file unix.Stat_t
	_ = unix.Stat(dir, &file) // after an error, the path below does not exist
	path := fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(file.Dev), unix.Minor(file.Dev))
	return func() (uint64, bool) {
		const writesColumn = 4 // see Documentation/block/stat.rst in Linux
		text, _ := os.ReadFile(path)
		columns := strings.Fields(string(text))
		if len(columns) <= writesColumn {
			return 0, false
		}
		writes, err := strconv.ParseUint(columns[writesColumn], 10, 64)
		return writes, err == nil
	}
}
