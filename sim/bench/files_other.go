//go:build !unix

package bench

// checkFiles does nothing on this platform. If the open file limit is reached, dials fail.
func checkFiles(int) error { return nil }
