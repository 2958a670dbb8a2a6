package hooks

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"hawser/edge/backend/outbound"
)

// maxRequests limits a chain of redirects. It is the limit of Go's default client, which Centrifugo uses.
const maxRequests = 10

// newRedirectingClient returns a client that starts at the transport's origin and follows redirects.
func newRedirectingClient(t *outbound.Transport) *http.Client {
	return &http.Client{
		Transport: redirectTransport{origin: t, other: &http.Transport{DisableKeepAlives: true}},
		CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
			if next.Context().Value(postKey{}).(*Post).IsFinal(next.Response.StatusCode) {
				return http.ErrUseLastResponse
			}
			return checkRedirect(next, earlier)
		},
	}
}

// postKey is the context key of the Post that a request of such a client sends.
type postKey struct{}

// redirectTransport keeps connections only to the configured origin, because a backend can name any number of others.
type redirectTransport struct {
	origin *outbound.Transport
	other  *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t redirectTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.EqualFold(r.URL.Scheme+"://"+r.URL.Host, t.origin.Origin()) {
		return t.origin.RoundTrip(r)
	}
	return t.other.RoundTrip(r)
}

// checkRedirect removes the headers once a request has left the configured host, because any of them may be
// a credential.
func checkRedirect(next *http.Request, earlier []*http.Request) error {
	isForeign := func(r *http.Request) bool { return !strings.EqualFold(r.URL.Hostname(), earlier[0].URL.Hostname()) }
	switch {
	case len(earlier) >= maxRequests:
		return errors.New("the backend has sent too many redirects")
	case earlier[len(earlier)-1].URL.Scheme == "https" && next.URL.Scheme != "https":
		return errors.New("the backend has redirected from https to http")
	case isForeign(next) || slices.ContainsFunc(earlier, isForeign):
		for name := range next.Header {
			if name != "Content-Type" && name != "User-Agent" {
				delete(next.Header, name)
			}
		}
	}
	return nil
}
