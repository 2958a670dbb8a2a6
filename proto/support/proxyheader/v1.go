package proxyheader

import (
	"bytes"
	"net/netip"
	"strings"
)

// Version 1 of the PROXY protocol is a single line of text. See proxy-protocol.txt §2.1.
const (
	v1Prefix   = "PROXY "
	v1MaxBytes = 107
)

// parseV1 implements Parse for a version 1 header. The input either starts with v1Prefix or
// contains only the first part of v1Prefix.
func parseV1(b []byte) (client netip.Addr, size int, err error) {
	line, _, complete := bytes.Cut(b[:min(len(b), v1MaxBytes)], []byte("\r\n"))
	switch {
	case !complete && len(b) < v1MaxBytes:
		return netip.Addr{}, 0, nil
	case !complete:
		return netip.Addr{}, 0, ErrInvalid
	}
	size = len(line) + len("\r\n")
	fields := strings.Split(string(line[len(v1Prefix):]), " ")
	if fields[0] == "UNKNOWN" {
		return netip.Addr{}, size, nil
	}
	if len(fields) != 5 || fields[0] != "TCP4" && fields[0] != "TCP6" {
		return netip.Addr{}, 0, ErrInvalid
	}
	if client, err = netip.ParseAddr(fields[1]); err != nil || client.Zone() != "" {
		return netip.Addr{}, 0, ErrInvalid
	}
	return client.Unmap(), size, nil
}
