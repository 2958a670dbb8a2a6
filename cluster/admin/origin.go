package admin

import (
	"net/http"
	"slices"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/proto/origin"
)

// checkOrigin rejects cross-site browser requests. Browsers do not attach bearer tokens
// automatically, but they do attach client certificates, and a loopback listener might not
// require any credentials.
//
// Browsers send the Origin header with every request other than GET and HEAD (Fetch §3.1).
// They send the Sec-Fetch-Site header with every request to a trustworthy URL.
func (s *Server) checkOrigin(r *http.Request, open bool) *api.Error {
	if open && !origin.LocalHost(r.Host) {
		// Guard against DNS rebinding. If an attacker's host name resolves to 127.0.0.1,
		// the browser treats the request as same-origin, but the Host header still contains
		// the attacker's host name.
		return api.Errorf(api.ReasonBadOrigin, "host %q is not a loopback address; use 127.0.0.1 or localhost, or configure admin tokens", access.Clip(r.Host))
	}
	page := r.Header.Get("Origin")
	if page != "" && !s.originAllowed(page, r.Host) {
		return api.Errorf(api.ReasonBadOrigin, "origin %q is not allowed to use the admin API; open the console at the node's own admin address", access.Clip(page))
	}
	if site := r.Header.Get("Sec-Fetch-Site"); page == "" && site == "cross-site" && r.Header.Get("Sec-Fetch-Mode") != "navigate" {
		return api.Errorf(api.ReasonBadOrigin, "cross-site requests to the admin API are not allowed")
	}
	return nil
}

// originAllowed reports whether a page's origin has the same host as the request or is
// listed in Config.Origins.
func (s *Server) originAllowed(page, host string) bool {
	o, ok := origin.Parse(page)
	return ok && (o.SameHost(host) || slices.ContainsFunc(s.cfg.Origins, func(listed string) bool {
		rule, _ := origin.ParseRule(listed) // checked by Config.Validate
		return rule.Allows(o)
	}))
}
