package admission

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"hawser/proto/origin"
)

// originPolicy decides which web pages may connect. It is the parsed form of
// Limits.Origins.
type originPolicy struct {
	// Immutable after newOriginPolicy.
	rules  []origin.Rule
	texts  []string // the source text of each rule
	hosts  []string // Limits.Hosts
	open   bool     // Limits.Open
	named  bool     // at least one rule specifies a host
	tenant string   // the tenant whose origins these are; empty for Limits.Origins
}

// newOriginPolicy builds the policy from validated limits.
func newOriginPolicy(l Limits) *originPolicy {
	p := &originPolicy{open: l.Open, texts: l.Origins, hosts: l.Hosts}
	for _, text := range l.Origins {
		rule, _ := origin.ParseRule(text)
		p.rules = append(p.rules, rule)
	}
	p.named = slices.ContainsFunc(p.rules, origin.Rule.Names)
	return p
}

// isAllowed checks the Origin header of a handshake (RFC 6455 §10.2). The check only protects
// browser users from other sites' pages, so requests without an Origin header are allowed.
//
// If Limits.Open is set, it also checks the Host header. A host name that is not local
// indicates DNS rebinding. In that attack, another site's name resolves to the loopback
// address.
func (p *originPolicy) isAllowed(header, host string) bool {
	if header == "" {
		return true
	}
	o, _ := origin.Parse(header)
	here := !p.open || p.isOwnHost(host)
	if len(p.rules) == 0 {
		if !here {
			return false
		}
		return o.SameHost(host) || o.SameName(host)
	}
	return slices.ContainsFunc(p.rules, func(r origin.Rule) bool {
		if !r.Allows(o) {
			return false
		}
		return here || r.Names() || o.Local()
	})
}

// allowHandshake is like isAllowed, but also accepts the address that the client has dialed as
// its origin, which React Native and some other libraries send. The exception does not apply to
// a host name without TLS, because DNS rebinding would produce the same headers.
func (p *originPolicy) allowHandshake(header, host string) bool {
	if p.isAllowed(header, host) {
		return true
	}
	o, _ := origin.Parse(header)
	if !o.SameHost(host) {
		return false
	}
	if o.Scheme == "http" {
		_, notIP := netip.ParseAddr(o.Host)
		return notIP == nil || o.Local()
	}
	return o.Scheme == "https"
}

// isFromBrowser reports whether a browser could have sent an Origin header. Browsers send "null" or
// scheme://host[:port] (RFC 6454 §6.2), whereas devices also send a bare name or a URL with a path.
// It does not use origin.Parse, because browsers accept host names that net/url rejects.
func isFromBrowser(header string) bool {
	// The RFC allows a list, and proxies join repeated headers.
	first, _, _ := strings.Cut(strings.ReplaceAll(header, ",", " "), " ")
	_, host, hasScheme := strings.Cut(first, "://")
	isSchemeAndHost := hasScheme && !strings.ContainsAny(host, "/?#")
	return first == origin.Null.String() || isSchemeAndHost
}

// allowFetch is like isAllowed, but for plain HTTP requests. Browsers omit the Origin header
// from same-origin GET requests. If Limits.Open is set, the Host header is therefore
// checked even if Origin is missing.
func (p *originPolicy) allowFetch(header, host string) bool {
	if header == "" && p.open && !p.named {
		return p.isOwnHost(host)
	}
	return p.isAllowed(header, host)
}

// isOwnHost reports whether a Host header contains a name that an attacker cannot control.
func (p *originPolicy) isOwnHost(header string) bool {
	name := (&url.URL{Host: header}).Hostname()
	return origin.LocalHost(header) ||
		slices.ContainsFunc(p.hosts, func(own string) bool { return strings.EqualFold(own, name) })
}
