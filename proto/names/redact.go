package names

import (
	"slices"
	"strings"
)

// masked is the placeholder that replaces a password, token or query string.
// url.URL.Redacted uses the same placeholder.
const masked = "xxxxx"

// RedactURLs masks the passwords, tokens and query strings in a comma-separated list of
// URLs, so that the list is safe to display. It also handles malformed URLs, which often
// appear in error messages.
func RedactURLs(list string) string {
	var items []string
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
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
	if colon < 0 || strings.Contains(port, "]") ||
		!strings.ContainsFunc(port, func(r rune) bool { return r < '0' || r > '9' }) {
		return address
	}
	return address[:colon+1] + masked
}

// CutPath splits a URL after the slash that ends its host. The path is empty if there is no such slash.
func CutPath(url string) (base, path string) {
	scheme, rest, _ := strings.Cut(url, "://")
	i := strings.IndexAny(rest, "/?#")
	if i < 0 || rest[i] != '/' {
		return url, ""
	}
	return scheme + "://" + rest[:i+1], rest[i+1:]
}

// MayBeSecretPath reports whether a URL's path has a segment that looks generated, as in the webhook
// URLs of Slack, Discord and Zapier. Lowercase words and short segments, such as "v2", do not.
func MayBeSecretPath(path string) bool {
	const shortestToken, longestWord = 6, 19
	isGenerated := func(r rune) bool { return (r >= '0' && r <= '9') || (r >= 'A' && r <= 'Z') }
	isSeparator := func(r rune) bool { return r < 'a' || r > 'z' }
	for segment := range strings.SplitSeq(path, "/") {
		if len(segment) >= shortestToken && strings.ContainsFunc(segment, isGenerated) {
			return true
		}
	}
	return slices.ContainsFunc(strings.FieldsFunc(path, isSeparator), func(word string) bool {
		return len(word) > longestWord
	})
}

// RedactPath is like RedactURLs for one URL, but also masks its path.
func RedactPath(url string) string {
	url, _, _ = strings.Cut(url, "?")
	base, path := CutPath(redactURL(url))
	if path == "" {
		return base
	}
	return base + masked
}
