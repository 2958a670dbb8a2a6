package admission

import (
	"net/http"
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

// allows reports whether the web page that has sent r may connect (RFC 6454, RFC 6455 §10.2). It is the
// only rule for WebSockets, event streams and other requests. The check only protects browser users from
// other sites' pages, so other programs are allowed.
func (p *originPolicy) allows(r *http.Request) bool {
	page := pageOf(r)
	if page == "" {
		// Browsers omit the header only from a GET request for the page's own origin. Such a page is
		// foreign only after DNS rebinding, which matters only if Limits.Open is set.
		if !p.open || p.named || p.isOwnHost(r.Host) {
			return true
		}
		page = "http://" + r.Host
		if r.Header.Get("Sec-Fetch-Site") == "same-origin" { // sent only over TLS or to a local name
			page = "https://" + r.Host
		}
	}
	return p.isListed(page, r.Host) || isOwnOrigin(page, r.Host)
}

// isListed reports whether an origin matches a rule, or the Host header if there are no rules.
//
// If Limits.Open is set, it also checks the Host header. A host name that is not local
// indicates DNS rebinding. In that attack, another site's name resolves to the loopback
// address.
func (p *originPolicy) isListed(header, host string) bool {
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

// isOwnOrigin reports whether an origin is the address that the client has dialed. A page on the node's
// host sends it, and so does React Native. A host name without TLS does not count, because DNS rebinding
// would produce the same headers.
func isOwnOrigin(header, host string) bool {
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

// pageOf returns the origin of the web page that has sent r. It returns "" if r has no Origin header, or
// one that no browser can send.
func pageOf(r *http.Request) string {
	if header := r.Header.Get("Origin"); origin.IsFromBrowser(header) {
		return header
	}
	return ""
}

// isOwnHost reports whether a Host header contains a name that an attacker cannot control.
func (p *originPolicy) isOwnHost(header string) bool {
	name := (&url.URL{Host: header}).Hostname()
	return origin.LocalHost(header) ||
		slices.ContainsFunc(p.hosts, func(own string) bool { return strings.EqualFold(own, name) })
}

// String describes the allowed origins for log messages.
func (p *originPolicy) String() string {
	switch {
	case len(p.rules) > 0:
		return strings.Join(p.texts, ", ")
	case p.open:
		return "pages on the same host, but only if the host name is local (such as localhost)"
	}
	return "pages on the same host"
}
