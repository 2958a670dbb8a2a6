package admission

import (
	"bytes"
	"net/netip"
	"strings"
)

// Version 1 of the PROXY protocol is one line of text: proxy-protocol.txt §2.1.
const (
	proxyV1Prefix   = "PROXY "
	proxyV1MaxBytes = 107
)

// parseProxyV1 is ParseProxy for input that begins like proxyV1Prefix.
func parseProxyV1(b []byte) (client netip.Addr, size int, err error) {
	line, _, complete := bytes.Cut(b[:min(len(b), proxyV1MaxBytes)], []byte("\r\n"))
	switch {
	case !complete && len(b) < proxyV1MaxBytes:
		return netip.Addr{}, 0, nil
	case !complete:
		return netip.Addr{}, 0, errProxy
	}
	size = len(line) + len("\r\n")
	fields := strings.Split(string(line[len(proxyV1Prefix):]), " ")
	if fields[0] == "UNKNOWN" {
		return netip.Addr{}, size, nil
	}
	if len(fields) != 5 || fields[0] != "TCP4" && fields[0] != "TCP6" {
		return netip.Addr{}, 0, errProxy
	}
	if client, err = netip.ParseAddr(fields[1]); err != nil || client.Zone() != "" {
		return netip.Addr{}, 0, errProxy
	}
	return client.Unmap(), size, nil
}
