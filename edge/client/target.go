package client

import (
	"fmt"
	"net"
	"net/url"
)

// target is the URL for a connection attempt. It is either a configured URL or the same
// path on another host.
type target struct{ url url.URL }

// parseTargets parses cfg.URL and cfg.MoreURLs, which must have been validated.
func parseTargets(cfg Config) []target {
	all := make([]target, 1+len(cfg.MoreURLs))
	for i, raw := range append([]string{cfg.URL}, cfg.MoreURLs...) {
		u, _ := url.Parse(raw)
		all[i] = target{*u}
	}
	return all
}

// withEndpoint returns a copy of t that uses the scheme, host and port of raw, a URL
// provided by the server. If raw is empty, it returns t unchanged.
func (t target) withEndpoint(raw string) (target, error) {
	if raw == "" {
		return t, nil
	}
	u, err := url.Parse(raw)
	if err != nil {
		return target{}, fmt.Errorf("the server sent an invalid URL: %w", err)
	}
	// Never downgrade from wss to ws, which would expose the token.
	if u.Host == "" || u.Scheme != "wss" && (u.Scheme != "ws" || t.url.Scheme != "ws") {
		return target{}, fmt.Errorf("the server sent an invalid URL %q: must have the form %s://host:port", u.Redacted(), t.url.Scheme)
	}
	t.url.Scheme, t.url.Host = u.Scheme, u.Host
	return t, nil
}

// addr returns the host:port address to dial.
func (t target) addr() string {
	port := t.url.Port()
	if port == "" {
		port = map[string]string{"ws": "80", "wss": "443"}[t.url.Scheme]
	}
	return net.JoinHostPort(t.url.Hostname(), port)
}
