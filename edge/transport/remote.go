package transport

import (
	"net"
	"net/netip"
)

// addressed is a transport that knows the address of its socket's other end.
type addressed interface{ peerAddr() netip.Addr }

// address returns the client's: the one that a balancer or another node named, else
// that of the socket's other end. Invalid when it is unknown.
func (s *pendingConn) address(t any) netip.Addr {
	if s.client.IsValid() {
		return s.client
	}
	if t, ok := t.(addressed); ok && s.from == "" {
		return t.peerAddr()
	}
	return netip.Addr{}
}

// peerAddr implements addressed.
func (k *socket) peerAddr() netip.Addr { return peerAddr(k.nc.RemoteAddr()) }

// peerAddr is the address of the other end of TCP.
func peerAddr(addr net.Addr) netip.Addr {
	at, ok := addr.(interface{ AddrPort() netip.AddrPort }) // of TCP and UDP
	if !ok {
		return netip.Addr{}
	}
	return at.AddrPort().Addr().Unmap()
}

// addrText formats a, or returns "" if a is invalid.
func addrText(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}
