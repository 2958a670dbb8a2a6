// Package losses finds what many lost connections have in common: a network, a node,
// the time after which they broke.
//
// # Vocabulary
//
//   - Loss: a connection that ended though neither its client, an operator nor the
//     cluster's own work wanted it.
//   - Group: losses that are alike. A loss is in one group at most.
//
// Groups is DBSCAN over how a connection ended, the client's network, the node and how
// long it had lasted, in bounded time: DESIGN.md of package fabric has the journal that
// losses come from.
package losses

import (
	"net/netip"
	"time"

	"hawser/proto/cause"
)

// Loss is the end of one connection.
type Loss struct {
	Node    string
	Network Network
	Code    cause.Code
	End     cause.End
	Time    time.Time     // of the end
	Lived   time.Duration // of the connection; below 0: unknown
}

// Counts reports whether a connection that ended so is a loss.
func Counts(code cause.Code) bool {
	row := cause.Of(code)
	switch row.Code {
	case cause.Moved, cause.Shutdown, cause.Kicked, cause.Replaced, cause.SessionLimit:
		return false
	}
	return row.Who != cause.Client
}

// Network is that of a client: its /24, or /48 for IPv6. 0: unknown. The journal stores
// it.
type Network uint64

// The lengths of networks, and of what is held for one provider's. Behind the mark, a
// Network has the first 48 bits of the address.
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

// NetworkOfText is NetworkOf for an address in text, with or without a port.
func NetworkOfText(text string) Network {
	if a, err := netip.ParseAddr(text); err == nil {
		return NetworkOf(a)
	}
	a, _ := netip.ParseAddrPort(text) // else the zero address, which has no network
	return NetworkOf(a.Addr())
}

// prefix is the network, cut to its first bits.
func (n Network) prefix(bits int) netip.Prefix {
	b := [6]byte{byte(n >> 40), byte(n >> 32), byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}
	var p netip.Prefix
	switch n >> 48 << 48 {
	case mark4:
		p, _ = netip.AddrFrom4([4]byte(b[:4])).Prefix(min(bits, bits4)) // the length is one that it can have
	case mark6:
		var all [16]byte
		copy(all[:], b[:])
		p, _ = netip.AddrFrom16(all).Prefix(min(bits, bits6))
	}
	return p
}

// near is how many first bits two networks of one provider share, and whole the length
// of a network.
func (n Network) near() (near, whole int) {
	if n>>48<<48 == mark6 {
		return near6, bits6
	}
	return near4, bits4
}
