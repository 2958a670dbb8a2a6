//go:build !linux

package handover

import (
	"net"
	"os"
	"syscall"

	handoverv1 "hawser/proto/support/handover/v1"
)

// Supported reports whether this system can hand over a process.
const Supported = false

// Signal is nil, because no signal starts an upgrade on this system.
var Signal os.Signal

// CheckResources returns ErrUnsupported.
func CheckResources(uint64) error { return ErrUnsupported }

// OpenRunning returns ErrUnsupported.
func OpenRunning() (int32, error) { return 0, ErrUnsupported }

// PathOf returns an empty path.
func PathOf(int32) string { return "" }

// Duplicate returns ErrUnsupported.
func Duplicate(syscall.Conn) (int32, error) { return 0, ErrUnsupported }

// Close does nothing.
func Close(int32) {}

// Listen returns ErrUnsupported.
func Listen(int32, func(network, address string, raw syscall.RawConn) error) (net.Listener, error) {
	return nil, ErrUnsupported
}

// Exec returns ErrUnsupported.
func Exec(string, Program, *handoverv1.Process) error { return ErrUnsupported }

// Exec returns ErrUnsupported.
func (Checked) Exec(Program, *handoverv1.Process) error { return ErrUnsupported }

// Inherit returns nil, because a process is always started normally on this system.
func Inherit([]string) (*handoverv1.Process, error) { return nil, nil }
