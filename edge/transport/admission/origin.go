package admission

import (
	"slices"

	"hawser/proto/origin"
)

// pages decides which web pages may connect: Limits.Origins, parsed.
type pages struct {
	// Immutable after newPages.
	rules []origin.Rule
	texts []string // of rules
	open  bool     // Limits.Open
	named bool     // a rule allows a host by its name
}

// newPages takes limits that have been validated.
func newPages(l Limits) *pages {
	p := &pages{open: l.Open, texts: l.Origins}
	for _, text := range l.Origins {
		rule, _ := origin.ParseRule(text)
		p.rules = append(p.rules, rule)
	}
	p.named = slices.ContainsFunc(p.rules, origin.Rule.Names)
	return p
}

// allow checks the Origin header of a handshake, RFC 6455 §10.2. Programs send none and
// pass: the check protects users of browsers from pages of other sites.
//
// On an open listener, a name that is not of this machine in the Host header gives away
// a foreign page whose DNS answer was changed to loopback.
func (p *pages) allow(header, host string) bool {
	if header == "" {
		return true
	}
	o, _ := origin.Parse(header)
	here := !p.open || origin.LocalHost(host)
	if len(p.rules) == 0 {
		return here && (o.SameHost(host) || o.SameName(host))
	}
	return slices.ContainsFunc(p.rules, func(r origin.Rule) bool {
		return r.Allows(o) && (here || r.Names() || o.Local())
	})
}

// allowFetch is allow for plain HTTP, where a browser leaves Origin out of what
// a page reads from its own host.
func (p *pages) allowFetch(header, host string) bool {
	if header == "" && p.open && !p.named {
		return origin.LocalHost(host)
	}
	return p.allow(header, host)
}
