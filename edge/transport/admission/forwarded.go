package admission

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// forwardedFor is where HTTP proxies name the client: each adds the address that it was
// asked from, at the end.
const forwardedFor = "X-Forwarded-For"

// networks are addresses that are believed.
type networks []netip.Prefix

func (n networks) has(a netip.Addr) bool {
	return slices.ContainsFunc(n, func(p netip.Prefix) bool { return p.Contains(a) })
}

// clientOf returns the client that the proxies in front name: the last address that is none
// of theirs, as what comes before may be invented. Invalid when they name none.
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

// parseHop reads an address as proxies write it: some with the port, IPv6 maybe in brackets.
func parseHop(s string) netip.Addr {
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
	if err != nil {
		withPort, _ := netip.ParseAddrPort(s)
		addr = withPort.Addr()
	}
	return addr.Unmap().WithZone("")
}

// noteProxy has one line for a proxy nearby that names clients and is not believed.
func (a *Admission) noteProxy(from netip.Addr, h http.Header) {
	if len(h[forwardedFor]) == 0 || !from.IsLoopback() && !from.IsPrivate() {
		return
	}
	a.proxyNoted.Do(func() {
		a.log.Info("a proxy names clients in X-Forwarded-For: with its address in edge.forwarded_from, limits, logs and hooks have theirs instead of its own", "proxy", from)
	})
}
