package admission

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// forwardedFor is the header that lists a request's client and proxies. Each proxy appends
// the address of the previous hop.
const forwardedFor = "X-Forwarded-For"

// networks is a list of trusted address ranges.
type networks []netip.Prefix

func (n networks) has(a netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(a) })
}

// clientOf returns the client's address from X-Forwarded-For. It uses the last address that
// does not belong to a trusted proxy, because the client can forge earlier entries. The
// result is invalid if the header has no usable address.
func (a *Admission) clientOf(h http.Header) (client netip.Addr) {
	for _, line := range slices.Backward(h.Values(forwardedFor)) {
		for more := true; more; {
			var hop string
			if i := strings.LastIndexByte(line, ','); i >= 0 {
				line, hop = line[:i], line[i+1:]
			} else {
				hop, more = line, false
			}
			addr := parseHop(strings.TrimSpace(hop))
			if !addr.IsValid() {
				return client
			}
			if client = addr; !a.forwardedFrom.has(addr) {
				return client
			}
		}
	}
	return client
}

// parseHop parses one X-Forwarded-For entry. The entry may include a port, and an IPv6
// address may be in brackets.
func parseHop(s string) netip.Addr {
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
	if err != nil {
		withPort, _ := netip.ParseAddrPort(s)
		addr = withPort.Addr()
	}
	return addr.Unmap().WithZone("")
}

// logUntrustedProxy logs a hint the first time that an untrusted private or loopback
// address sends X-Forwarded-For.
func (a *Admission) logUntrustedProxy(from netip.Addr, h http.Header) {
	if len(h[forwardedFor]) == 0 || !from.IsLoopback() && !from.IsPrivate() {
		return
	}
	a.proxyLogged.Do(func() {
		a.log.Info("ignoring X-Forwarded-For from an untrusted proxy; to use the client's address in limits, logs and hooks, add the proxy to edge.forwarded_from", "proxy", from)
	})
}
