//go:build !linux

package testkit

import "testing"

// Host returns 127.0.0.1, because systems other than Linux have only that loopback address
// by default.
func Host(testing.TB) string { return "127.0.0.1" }
