//go:build !linux

package ebpf

import "errors"

// kernel is a stub for systems without eBPF.
type kernel struct{}

func openKernel(uint16, uint32) (*kernel, error) {
	return nil, errors.New("eBPF is supported only on Linux")
}

func (*kernel) limitations() string           { return "" }
func (*kernel) read([]event) int              { return 0 }
func (*kernel) lostEventCount() (lost uint64) { return 0 }
func (*kernel) close()                        {}
