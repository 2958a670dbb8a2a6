// Package memlimit finds out how much memory the process may use, and passes that limit to the Go runtime.
//
// It reads cgroups of versions 1 and 2, including the visible ancestors of the process's own cgroup. Each
// function takes the root of the file system. A file that cannot be read imposes no limit, so only
// GOMEMLIMIT has an effect on systems other than Linux. All sizes are in bytes.
//
// The package starts no goroutines.
package memlimit
