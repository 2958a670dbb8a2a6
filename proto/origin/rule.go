package origin

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// Keywords that can be used as rules instead of an origin.
const (
	Any   = "*"        // allows every origin
	Local = "loopback" // allows every local origin; see Origin.Local
)

// Rule matches a set of allowed origins. The zero value matches nothing.
type Rule struct {
	word       string // the keyword Any or Local, or "" if the rule is an origin
	origin     Origin // used if the rule is not a keyword
	subdomains bool   // if true, the rule matches subdomains of origin.Host but not that host itself
}

// example is the origin shown in error messages if no better suggestion is available.
const example = "https://app.example.org"

// errStar is returned for a rule that has a "*" in an unsupported position.
var errStar = fmt.Errorf(`%q for any origin, %s for pages served by this machine, or a name with the prefix "*." for its subdomains, such as https://*.example.org`, Any, Local)

// ParseRule parses one entry of a list of allowed origins. The entry is an origin, a
// subdomain pattern such as https://*.example.org, Local or Any. If the entry cannot match
// any page, the error describes the correct form. The error text is a noun phrase that can
// follow the words "must be".
func ParseRule(s string) (Rule, error) {
	switch s {
	case Any, Local:
		return Rule{word: s}, nil
	case Null.String():
		return Rule{origin: Null}, nil
	}
	if strings.ContainsAny(s, `"'`) {
		return Rule{}, errors.New("an origin without quotes")
	}
	if strings.Count(s, "://") > 1 {
		return Rule{}, errors.New("a single origin; separate several origins with commas")
	}
	scheme, rest, found := strings.Cut(s, "://")
	if !found {
		return Rule{}, fmt.Errorf("scheme://host[:port], such as %s", suggestRule(s))
	}
	switch scheme = strings.ToLower(scheme); scheme {
	case "ws", "wss":
		return Rule{}, fmt.Errorf("http%s://%s (the origin of the web page, not the WebSocket URL)", scheme[len("ws"):], rest)
	}
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		return Rule{}, fmt.Errorf("%s://%s without a path, because browsers do not send the path", scheme, rest[:end])
	}
	host, below := strings.CutPrefix(rest, "*.")
	if strings.Contains(host, "*") {
		return Rule{}, errStar
	}
	return parseHost(scheme, host, below)
}

func parseHost(scheme, host string, below bool) (Rule, error) {
	host, err := toASCII(host)
	if err != nil {
		return Rule{}, fmt.Errorf("a valid host name, such as %s", example)
	}
	o, ok := Parse(scheme + "://" + host)
	if !ok {
		return Rule{}, fmt.Errorf("scheme://host[:port], such as %s", example)
	}
	if port, err := strconv.ParseUint(o.Port, 10, 16); o.Port != "" && (err != nil || port == 0) {
		return Rule{}, errors.New("an origin with a port between 1 and 65535")
	}
	_, notIP := netip.ParseAddr(o.Host)
	if last := o.Host[strings.LastIndexByte(o.Host, '.')+1:]; notIP != nil && last != "" && strings.Trim(last, "0123456789") == "" {
		return Rule{}, errors.New("an origin with all four numbers of the IPv4 address, such as http://127.0.0.1")
	}
	if below && (notIP == nil || o.Host == "") {
		return Rule{}, errStar
	}
	return Rule{origin: o, subdomains: below}, nil
}

// suggestRule guesses the origin that the operator meant by a rule that has no scheme.
func suggestRule(s string) string {
	host, _, _ := strings.Cut(s, "/")
	for _, scheme := range []string{"http", "https"} {
		r, err := ParseRule(scheme + "://" + host)
		if err == nil && (scheme == "https" || r.origin.Local()) {
			return scheme + "://" + host
		}
	}
	return example
}

// Allows reports whether r matches the origin o.
func (r Rule) Allows(o Origin) bool {
	switch {
	case r.word == Any:
		return true
	case r.word == Local:
		return o.Local()
	case r.subdomains:
		return o.Scheme == r.origin.Scheme && o.Port == r.origin.Port && strings.HasSuffix(o.Host, "."+r.origin.Host)
	}
	return o != Origin{} && o == r.origin
}

// Names reports whether r specifies a host name or is the Any rule. It returns false for
// the Local rule and for origins without a host. One such origin is Null, which any site
// can cause a browser to send.
func (r Rule) Names() bool { return r.word == Any || r.word == "" && r.origin.Host != "" }

// Secure reports whether r allows only pages loaded over HTTPS.
func (r Rule) Secure() bool { return r.origin.Scheme == "https" }

// toASCII converts a host name to the Punycode form that browsers send. To avoid a
// dependency on separate IDNA tables, it relies on net/http, which performs this conversion
// when it writes the Host header.
func toASCII(host string) (string, error) {
	if strings.IndexFunc(host, func(r rune) bool { return r >= 0x80 }) < 0 {
		return host, nil
	}
	var head bytes.Buffer
	if err := (&http.Request{Method: http.MethodGet, URL: new(url.URL), Host: strings.ToLower(host)}).Write(&head); err != nil {
		return "", err
	}
	r, err := http.ReadRequest(bufio.NewReader(&head))
	if err != nil {
		return "", err
	}
	return r.Host, nil
}
