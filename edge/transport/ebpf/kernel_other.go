//go:build !linux

package ebpf

import "errors"

// kernel cannot be asked here.
type kernel struct{}

func openKernel(uint16, uint32) (*kernel, error) { return nil, errors.New("eBPF is of Linux") }

func (*kernel) lacks() string       { return "" }
func (*kernel) read([]event) int    { return 0 }
func (*kernel) lost() (lost uint64) { return 0 }
func (*kernel) close()              {}
