//go:build !linux

package tcp

// readKernelState returns the zero value, because TCP_INFO is used only on Linux.
func readKernelState(int) kernelState { return kernelState{} }

// Cookie always returns 0, because only Linux has socket cookies.
func Cookie(int) uint64 { return 0 }
