//go:build !linux

package suspend

// allThreadsStopped assumes that SIGSTOP takes effect immediately, because other systems
// have no /proc to check.
func allThreadsStopped(int) bool { return true }
