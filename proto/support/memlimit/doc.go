// Package memlimit finds out how much memory the process may use, passes that limit to the Go runtime, and
// derives the node's memory budgets from it.
//
// It reads the machine's memory and cgroups of versions 1 and 2, including the visible ancestors of the
// process's own cgroup. The functions that do so take the root of the file system. A file that cannot be read
// imposes no limit, so only GOMEMLIMIT has an effect on systems other than Linux. All sizes are in bytes.
//
// Like the limit of the Go runtime, each [Budget] applies to the whole process. A server calls [Apply] before
// it creates its components, and then calls [Adjust] regularly.
//
// The package starts no goroutines.
package memlimit
