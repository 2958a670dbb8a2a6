//go:build !(darwin || linux)

package embedded

import "os"

// cacheID cannot identify the kernel's cache on this system, so every crash counts as a power loss.
func cacheID(*os.File) string { return "" }

const hasUniqueInodes = false

// identify cannot tell a file from its copies on this system, so every restart counts as a restore.
func identify(*os.File) fileID { return fileID{} }

func changeTime(string) int64 { return 0 }
