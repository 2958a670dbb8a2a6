package transport

import (
	"net/netip"
	"syscall"
)

// peerAddr implements addressed. It asks the kernel, once in the life of a
// connection, which therefore need not carry it.
func (s *pollSocket) peerAddr() netip.Addr {
	name, err := syscall.Getpeername(int(s.fd))
	if err != nil {
		return netip.Addr{} // the client has gone
	}
	switch name := name.(type) {
	case *syscall.SockaddrInet4:
		return netip.AddrFrom4(name.Addr)
	case *syscall.SockaddrInet6:
		return netip.AddrFrom16(name.Addr).Unmap()
	}
	return netip.Addr{}
}
