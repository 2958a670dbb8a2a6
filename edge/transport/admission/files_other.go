//go:build !unix

package admission

import "net"

// FileLimit returns the process's open file limit, or 0 if there is no limit.
func FileLimit() int { return 0 }

// DescriptorOf returns the file descriptor of a TCP connection, or -1 if it has none.
func DescriptorOf(net.Conn) int { return -1 }

// readArrived returns nil, because this system does not expose socket descriptors.
func readArrived(int, []byte) []byte { return nil }
