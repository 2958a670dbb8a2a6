// Package stacks saves short-lived goroutines the cost of growing their stacks step by step.
package stacks

import "runtime"

// Grow enlarges the calling goroutine's stack to at least 16 KiB. Doing so at the start of the goroutine is cheap.
// Otherwise the runtime would copy a deep stack each time that it doubles.
//
//go:noinline
func Grow() {
	var frame [12 << 10]byte
	runtime.KeepAlive(&frame)
}
