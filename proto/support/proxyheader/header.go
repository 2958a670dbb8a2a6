package proxyheader

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
)

// Version 2 of the PROXY protocol is a binary header that precedes the client's data and
// contains the client's address. See haproxy.org/download/3.0/doc/proxy-protocol.txt §2.2.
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

// MaxBytes is the maximum size of a PROXY protocol header. It equals the default TCP
// segment size.
const MaxBytes = 536

// ErrInvalid is returned if the input does not start with a valid header.
var ErrInvalid = errors.New("proxyheader: missing or invalid PROXY protocol header")

// Parse parses the version 1 or version 2 PROXY header at the start of b. It returns the
// header's size, or 0 if more bytes are needed. The returned address is the zero Addr if
// the header contains no address, as in a load balancer's health check.
func Parse(b []byte) (client netip.Addr, size int, err error) {
	if n := min(len(b), len(v1Prefix)); string(b[:n]) == v1Prefix[:n] {
		return parseV1(b)
	}
	if n := min(len(b), proxySignatureAt); !bytes.Equal(b[:n], []byte(proxySignature)[:n]) {
		return netip.Addr{}, 0, ErrInvalid
	}
	if len(b) < proxyFixedBytes {
		return netip.Addr{}, 0, nil
	}
	command, family := b[12], b[13]
	size = proxyFixedBytes + int(binary.BigEndian.Uint16(b[14:]))
	switch {
	case size > MaxBytes, command != proxyLocal && command != proxyProxied:
		return netip.Addr{}, 0, ErrInvalid
	case len(b) < size:
		return netip.Addr{}, 0, nil
	case command == proxyLocal, family == proxyUnspecified:
		return netip.Addr{}, size, nil
	case family == proxyTCP4 && size >= proxyFixedBytes+proxyTCP4Bytes:
		return netip.AddrFrom4([4]byte(b[16:20])), size, nil
	case family == proxyTCP6 && size >= proxyFixedBytes+proxyTCP6Bytes:
		return netip.AddrFrom16([16]byte(b[16:32])).Unmap(), size, nil
	}
	return netip.Addr{}, 0, ErrInvalid
}

// Read reads a PROXY header from r, using buf as scratch space. It never reads past
// the end of the header.
func Read(r io.Reader, buf []byte) (client netip.Addr, err error) {
	buf = buf[:min(len(buf), MaxBytes)]
	for n, want := 0, proxySignatureAt; ; {
		k, err := r.Read(buf[n:min(want, len(buf))])
		n += k
		client, size, bad := Parse(buf[:n])
		switch {
		case bad != nil || err != nil && size == 0:
			return netip.Addr{}, ErrInvalid
		case size > 0:
			return client, nil
		case n > 0 && buf[0] == v1Prefix[0]: // a version 1 header has no length field
			want = n + 1
		case n < proxyFixedBytes && n > 0:
			want = proxyFixedBytes
		case n >= proxyFixedBytes:
			want = proxyFixedBytes + int(buf[14])<<8 + int(buf[15])
		}
	}
}
