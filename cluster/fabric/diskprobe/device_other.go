//go:build !linux

package diskprobe

// deviceWrites knows no counter on this system.
func deviceWrites(string) func() (uint64, bool) {
	return func() (uint64, bool) { return 0, false }
}
