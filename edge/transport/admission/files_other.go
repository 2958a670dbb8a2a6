//go:build !unix

package admission

import "net"

// FileLimit is how many files this process may have open, or 0 without a limit.
func FileLimit() int { return 0 }

// DescriptorOf is the number of a socket's descriptor, or -1 where it has none.
func DescriptorOf(net.Conn) int { return -1 }

// readArrived returns nothing, because this system has no descriptors to read from.
func readArrived(int, []byte) []byte { return nil }
