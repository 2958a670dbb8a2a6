package names

import "strings"

// masked is the placeholder that replaces a password, token or query string.
// url.URL.Redacted uses the same placeholder.
const masked = "xxxxx"

// RedactURLs masks the passwords, tokens and query strings in a comma-separated list of
// URLs, so that the list is safe to display. It also handles malformed URLs, which often
// appear in error messages.
func RedactURLs(list string) string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, redactURL(item))
		}
	}
	return strings.Join(items, ",")
}

func redactURL(text string) string {
	scheme, rest, found := strings.Cut(text, "://")
	if found {
		scheme += "://"
	} else {
		scheme, rest = "", text
	}
	if before, _, found := strings.Cut(rest, "?"); found && !strings.Contains(rest[len(before):], "@") {
		rest = before + "?" + masked
	}
	at := strings.LastIndexByte(rest, '@') // an unescaped password may also contain @
	if at < 0 {
		return scheme + maskPort(rest)
	}
	name, _, hasPassword := strings.Cut(rest[:at], ":")
	if !hasPassword { // NATS treats a user name without a password as a token
		return scheme + masked + rest[at:]
	}
	return scheme + name + ":" + masked + rest[at:]
}

// maskPort hides the port in an address if the port is not numeric. The URL list is split
// at commas, so such a "port" may really be the start of a password that contains a comma.
func maskPort(address string) string {
	colon := strings.LastIndexByte(address, ':')
	port, _, _ := strings.Cut(address[colon+1:], "/")
	if colon < 0 || strings.Contains(port, "]") || !strings.ContainsFunc(port, func(r rune) bool { return r < '0' || r > '9' }) {
		return address
	}
	return address[:colon+1] + masked
}
