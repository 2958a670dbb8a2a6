package transport

import (
	"net"
	"net/netip"
)

// peerAddresser is implemented by transports that can return the remote address of their
// socket.
type peerAddresser interface{ peerAddr() netip.Addr }

// clientAddr returns the client's IP address. An address reported by a proxy or an entry
// node takes precedence over the socket's remote address. The result is invalid if the
// address is unknown.
func (s *pendingConn) clientAddr(t any) netip.Addr {
	if s.client.IsValid() {
		return s.client
	}
	if t, ok := t.(peerAddresser); ok && s.entryNode == "" {
		return t.peerAddr()
	}
	return netip.Addr{}
}

// peerAddr implements peerAddresser.
func (k *socket) peerAddr() netip.Addr { return peerAddr(k.nc.RemoteAddr()) }

// peerAddr returns the IP address of a TCP or UDP address. For other types, the result is
// invalid.
func peerAddr(addr net.Addr) netip.Addr {
	at, ok := addr.(interface{ AddrPort() netip.AddrPort })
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
