// Package pathprefix explains requests that miss an endpoint only because their path has a prefix,
// which usually means that a reverse proxy has not removed it. It starts no goroutines.
package pathprefix

import (
	"fmt"
	"net/http"
	"strings"
)

// Clients choose the path, so these limits bound the work and the length of the message.
const (
	maxSegments = 8
	maxBytes    = 128
)

// Find returns the shortest prefix without which "serves" accepts r, and a copy of r without that
// prefix. The copy is nil if there is no such prefix.
func Find(r *http.Request, serves func(*http.Request) bool) (prefix string, stripped *http.Request) {
	path, end := r.URL.Path, 0
	if !strings.HasPrefix(path, "/") {
		return "", nil
	}
	for range maxSegments {
		length := strings.IndexByte(path[end+1:], '/')
		if end += 1 + length; length < 0 || end > maxBytes {
			break
		}
		request, address := *r, *r.URL
		request.URL, address.Path, address.RawPath = &address, path[end:], ""
		if serves(&request) {
			return path[:end], &request
		}
	}
	return "", nil
}

// Explain returns the error message for a prefix. It names the prefix first, because the reason in a
// WebSocket close frame is truncated.
func Explain(prefix string) string {
	if prefix == "/" {
		return "the path starts with two slashes; remove one from the URL, or from the proxy's target"
	}
	return fmt.Sprintf("the path has the prefix %+q; remove it from the URL, or make the proxy strip it", prefix)
}
