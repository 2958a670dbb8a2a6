package admission

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
)

// PROXY protocol version 2, as a balancer in front speaks it: a binary header
// before the first byte of the client, with the client's address.
// haproxy.org/download/3.0/doc/proxy-protocol.txt §2.2.
const (
	proxySignature   = "\r\n\r\n\x00\r\nQUIT\n"
	proxyFixedBytes  = 16
	proxyUnspecified = 0x00 // address family
	proxyLocal       = 0x20
	proxyProxied     = 0x21
	proxyTCP4        = 0x11
	proxyTCP6        = 0x21
	proxyTCP4Bytes   = 12
	proxyTCP6Bytes   = 36
	proxySignatureAt = len(proxySignature)
)

// MaxProxyBytes is the size limit of a header. It is the size that fits the smallest MTU.
const MaxProxyBytes = 536

var errProxy = errors.New("edge: no valid PROXY protocol header")

// ParseProxy reads the header of version 1 or 2 at the start of b. size is its length, 0 while
// more bytes are needed. client is invalid if the header names none, as in the
// health checks of balancers.
func ParseProxy(b []byte) (client netip.Addr, size int, err error) {
	if n := min(len(b), len(proxyV1Prefix)); string(b[:n]) == proxyV1Prefix[:n] {
		return parseProxyV1(b)
	}
	if n := min(len(b), proxySignatureAt); !bytes.Equal(b[:n], []byte(proxySignature)[:n]) {
		return netip.Addr{}, 0, errProxy
	}
	if len(b) < proxyFixedBytes {
		return netip.Addr{}, 0, nil
	}
	command, family := b[12], b[13]
	size = proxyFixedBytes + int(binary.BigEndian.Uint16(b[14:]))
	switch {
	case size > MaxProxyBytes, command != proxyLocal && command != proxyProxied:
		return netip.Addr{}, 0, errProxy
	case len(b) < size:
		return netip.Addr{}, 0, nil
	case command == proxyLocal, family == proxyUnspecified:
		return netip.Addr{}, size, nil
	case family == proxyTCP4 && size >= proxyFixedBytes+proxyTCP4Bytes:
		return netip.AddrFrom4([4]byte(b[16:20])), size, nil
	case family == proxyTCP6 && size >= proxyFixedBytes+proxyTCP6Bytes:
		return netip.AddrFrom16([16]byte(b[16:32])).Unmap(), size, nil
	}
	return netip.Addr{}, 0, errProxy
}

// ReadProxy reads the PROXY header of a balancer, and not a byte more.
func ReadProxy(r io.Reader, buf []byte) (client netip.Addr, refusal *Refusal) {
	buf = buf[:min(len(buf), MaxProxyBytes)]
	for n, want := 0, proxySignatureAt; ; {
		k, err := r.Read(buf[n:min(want, len(buf))])
		n += k
		client, size, bad := ParseProxy(buf[:n])
		switch {
		case bad != nil || err != nil && size == 0:
			return netip.Addr{}, RefuseBadRequest
		case size > 0:
			return client, nil
		case n > 0 && buf[0] == proxyV1Prefix[0]: // its length is unknown until the line ends
			want = n + 1
		case n < proxyFixedBytes && n > 0:
			want = proxyFixedBytes
		case n >= proxyFixedBytes:
			want = proxyFixedBytes + int(buf[14])<<8 + int(buf[15])
		}
	}
}
