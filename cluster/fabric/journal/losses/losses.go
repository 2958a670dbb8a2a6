// Package losses finds what lost connections have in common, such as a network, a node or a
// lifetime.
//
// A loss is a connection that ended unexpectedly, rather than being closed by its client,
// an operator or routine cluster activity. A group is a set of similar losses. Each loss
// belongs to at most one group.
//
// [Groups] clusters losses with DBSCAN in bounded time. It compares how each connection
// ended, the client's network, the node and the connection's lifetime. The losses come from
// the journal, which is described in cluster/fabric/DESIGN.md.
package losses

import (
	"net/netip"
	"time"

	"hawser/proto/cause"
)

// Loss describes one connection that ended unexpectedly.
type Loss struct {
	Node     string
	Network  Network
	Protocol string // the client's protocol; empty for hawser's own protocols
	Code     cause.Code
	End      cause.End
	Time     time.Time     // when the connection ended
	Lifetime time.Duration // lifetime of the connection; negative if unknown
}

// IsLoss reports whether the given cause means that a connection ended unexpectedly.
func IsLoss(code cause.Code) bool {
	row := cause.Of(code)
	switch row.Code {
	case cause.Moved, cause.Shutdown, cause.Kicked, cause.Replaced, cause.SessionLimit, cause.TenantSuspended, cause.TenantRemoved, cause.TenantLimit:
		return false
	case cause.TokenExpired, cause.Forbidden: // the login has expired, or the backend or an operator has ended it
		return false
	}
	return row.Who != cause.Client
}

// Network is a client's /24 IPv4 or /48 IPv6 network, or 0 if it is unknown. Its values are
// stored in the journal.
type Network uint64

// The bits* constants are the prefix lengths of a network. The near* constants are the
// prefix lengths of the address range attributed to one provider. A Network stores the
// first 48 bits of the address in its low bits. A higher bit identifies the address family.
const (
	bits4, near4 = 24, 16
	bits6, near6 = 48, 32

	mark4 Network = 1 << 48
	mark6 Network = 2 << 48
)

// NetworkOf returns the network of an address.
func NetworkOf(a netip.Addr) Network {
	switch a = a.Unmap(); {
	case a.Is4():
		b := a.As4()
		return mark4 | Network(b[0])<<40 | Network(b[1])<<32 | Network(b[2])<<24
	case a.Is6():
		b := a.As16()
		return mark6 | Network(b[0])<<40 | Network(b[1])<<32 | Network(b[2])<<24 | Network(b[3])<<16 | Network(b[4])<<8 | Network(b[5])
	}
	return 0
}

// NetworkOfText is like NetworkOf, but parses an address with or without a port.
func NetworkOfText(text string) Network {
	if a, err := netip.ParseAddr(text); err == nil {
		return NetworkOf(a)
	}
	a, _ := netip.ParseAddrPort(text) // an error yields the zero address, whose network is 0
	return NetworkOf(a.Addr())
}

// prefix returns the network truncated to the given number of bits.
func (n Network) prefix(bits int) netip.Prefix {
	b := [6]byte{byte(n >> 40), byte(n >> 32), byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}
	var p netip.Prefix
	switch n >> 48 << 48 {
	case mark4:
		p, _ = netip.AddrFrom4([4]byte(b[:4])).Prefix(min(bits, bits4)) // the length is always valid
	case mark6:
		var all [16]byte
		copy(all[:], b[:])
		p, _ = netip.AddrFrom16(all).Prefix(min(bits, bits6))
	}
	return p
}

// prefixLengths returns two prefix lengths for the address family of n. The first is for a
// provider's address range, and the second is for a single network.
func (n Network) prefixLengths() (near, whole int) {
	if n>>48<<48 == mark6 {
		return near6, bits6
	}
	return near4, bits4
}
