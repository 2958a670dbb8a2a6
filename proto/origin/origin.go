// Package origin compares a browser's Origin header with the operator's list of allowed
// origins and with the request's host. Plain string comparison is not enough, because
// browsers omit default ports, encode non-ASCII names as Punycode, and send "null" for
// pages without an origin.
//
// An origin consists of a scheme, a host and a port (RFC 6454 §4). A rule is one entry in a
// list of allowed origins. A page is local if only this machine could have served it.
//
// All values are immutable, and the package does not start any goroutines.
package origin

import (
	"net/netip"
	"net/url"
	"strings"
)

// Null represents an opaque origin. Browsers send this origin for sandboxed frames,
// whichever site they belong to. Most browsers send it for local files too.
var Null = Origin{Scheme: "null"}

// Origin is the scheme, host and port of a web page. The zero value is not a valid origin.
type Origin struct {
	Scheme string // in lower case; the Null origin uses "null"
	Host   string // in lower case, without IPv6 brackets; empty for file:// and for the Null origin
	Port   string // "" for the default port of the scheme
}

// defaultPorts maps the schemes of web pages to their default ports (WHATWG URL §4.2).
var defaultPorts = map[string]string{"http": "80", "https": "443"}

// Parse parses an Origin header. It returns false if the value is not a valid origin.
func Parse(header string) (Origin, bool) {
	if header == "null" {
		return Null, true
	}
	u, err := url.Parse(header)
	if err != nil || u.Scheme == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || strings.Trim(u.Path, "/") != "" || u.Opaque != "" {
		return Origin{}, false
	}
	o := Origin{Scheme: u.Scheme, Host: canonicalHost(u.Hostname()), Port: u.Port()}
	port, ok := defaultPorts[o.Scheme]
	if _, notIP := netip.ParseAddr(o.Host); ok && o.Host == "" || notIP != nil && strings.Contains(o.Host, ":") {
		return Origin{}, false
	}
	if ok && o.Port == port {
		o.Port = ""
	}
	return o, true
}

// IsFromBrowser reports whether a browser could have sent an Origin header. Browsers send "null" or
// scheme://host[:port] (RFC 6454 §6.2), and no page has the scheme ws or wss. Other programs also send
// a bare name, a URL with a path, or the address of their WebSocket.
//
// It does not use Parse, because browsers accept host names that net/url rejects.
func IsFromBrowser(header string) bool {
	// The RFC allows a list, and proxies join repeated headers.
	for entry := range strings.FieldsFuncSeq(header, func(r rune) bool { return r == ',' || r == ' ' }) {
		scheme, host, hasScheme := strings.Cut(entry, "://")
		isSocket := strings.EqualFold(scheme, "ws") || strings.EqualFold(scheme, "wss")
		isPage := hasScheme && !isSocket && !strings.ContainsAny(host, "/?#")
		if isPage || entry == Null.String() {
			return true
		}
	}
	return false
}

// String returns the origin in the form that browsers send.
func (o Origin) String() string {
	if o == Null {
		return o.Scheme
	}
	host := o.Host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	if o.Port != "" {
		host += ":" + o.Port
	}
	return o.Scheme + "://" + host
}

// Local reports whether only this machine could have served the page. It does not use DNS,
// so a domain registered by an attacker is never considered local.
func (o Origin) Local() bool { return isLocal(o.Host) }

// SameHost reports whether the Host header matches the origin's host and port. It ignores
// the scheme, because a proxy may terminate TLS. Ports 80 and 443 therefore both match a
// default port.
func (o Origin) SameHost(header string) bool {
	host, port := splitHost(header)
	return o.Host != "" && host == o.Host && (port == o.Port || o.Port == "" && (port == "80" || port == "443"))
}

// SameName reports whether the Host header omits the port and matches the origin's host.
// The origin's port is ignored, because many proxies remove the port from the header. For
// example, nginx removes the port when it is configured with $host.
func (o Origin) SameName(header string) bool {
	host, port := splitHost(header)
	return o.Host != "" && host == o.Host && port == ""
}

// LocalHost reports whether a Host header refers to this machine. On a loopback listener,
// any other host name indicates a DNS rebinding attack. In such an attack, the attacker
// points a domain at this machine to pass the check in Origin.SameHost.
func LocalHost(header string) bool {
	host, _ := splitHost(header)
	return isLocal(host)
}

// isLocal reports whether host is a loopback address, a localhost name (RFC 6761 §6.3) or
// an unspecified address such as 0.0.0.0. Unspecified addresses are included because
// servers often show them in the URLs that they print.
func isLocal(host string) bool {
	name := strings.TrimSuffix(host, ".")
	if name == "localhost" || strings.HasSuffix(name, ".localhost") {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && (ip.Unmap().IsLoopback() || ip.IsUnspecified())
}

// splitHost splits a Host header into a canonical host and a port.
func splitHost(header string) (host, port string) {
	u := url.URL{Host: header}
	return canonicalHost(u.Hostname()), u.Port()
}

// canonicalHost converts host to lower case and normalizes IP addresses.
func canonicalHost(host string) string {
	host = strings.ToLower(host)
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.String()
	}
	return host
}
