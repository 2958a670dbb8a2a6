//go:build !unix

package bench

// checkFiles does nothing on this platform. Dials fail when the limit is reached.
func checkFiles(int) error { return nil }
