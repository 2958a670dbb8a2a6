//go:build !linux

package testbed

// allThreadsStopped assumes that SIGSTOP takes effect immediately, because systems other
// than Linux do not provide /proc.
func allThreadsStopped(int) bool { return true }
