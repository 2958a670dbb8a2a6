//go:build !linux

package harness

import "os/exec"

// Tie does nothing on this platform. Only Linux can kill a child automatically when its
// parent exits.
func Tie(*exec.Cmd) {}

// Loopback returns 127.0.0.1, the only loopback address that systems other than Linux
// configure by default.
func Loopback() string { return "127.0.0.1" }
