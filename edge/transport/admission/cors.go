package admission

import (
	"net/http"
	"slices"
	"strings"

	"hawser/proto/origin"
)

// preflightSeconds is how long a browser may cache the response to OPTIONS.
const preflightSeconds = "600"

// anonymousHeaders are request headers that cannot identify the user of a browser.
var anonymousHeaders = []string{"host", "origin", "user-agent", "accept-language", "traceparent", "tracestate"}

// mayIdentifyUser reports whether the backend could use any of the headers to authenticate
// a user.
func mayIdentifyUser(headers []string) bool {
	return slices.ContainsFunc(headers, func(name string) bool { return !slices.Contains(anonymousHeaders, strings.ToLower(name)) })
}

// AllowOrigin checks the origin of an HTTP request and sets the CORS headers of the
// response. If the origin is not allowed, it responds with a refusal and returns false.
func (a *Admission) AllowOrigin(w http.ResponseWriter, r *http.Request) bool {
	if OpensStream(r) && a.lacksOrigins(r, tenantOf(r)) {
		a.LogRefusal(r, RefuseNotReady)
		a.RefuseStream(w, r, RefuseNotReady)
		return false
	}
	if a.setCORS(w.Header(), r) {
		return true
	}
	p := a.policyOf(tenantOf(r))
	a.logOrigin(p, r)
	p.refusal().Respond(w)
	return false
}

// setCORS sets the headers that allow the requesting page to read the response. It returns
// false if the page's origin is not allowed.
func (a *Admission) setCORS(h http.Header, r *http.Request) bool {
	tenant := tenantOf(r)
	p, page := a.policyOf(tenant), pageOf(r)
	h.Set("Vary", "Origin")
	h.Set("Cache-Control", "no-store")
	if !p.allows(r) || isEmbedded(r) {
		return false
	}
	if page != "" {
		h.Set("Access-Control-Allow-Origin", page)
		h.Set("Access-Control-Expose-Headers", "Retry-After")
		if !mayIdentifyUser(a.PassHeaders(tenant)) || p.allowsCredentials(page) {
			h.Set("Access-Control-Allow-Credentials", "true")
		}
	}
	return true
}

// isEmbedded reports whether the request was triggered by an element on another site, such
// as an <img> or a link. Browsers send such a request without an Origin header, but may
// include cookies.
func isEmbedded(r *http.Request) bool {
	return pageOf(r) == "" && r.Header.Get("Sec-Fetch-Site") == "cross-site"
}

// allowsCredentials reports whether an allowed origin may send cookies. It returns false
// for origins that match only "*". It also returns false for origins without a host,
// because any site can produce such an origin.
func (p *originPolicy) allowsCredentials(header string) bool {
	o, _ := origin.Parse(header)
	for i, rule := range p.rules {
		if p.texts[i] != origin.Any && o.Host != "" && rule.Allows(o) {
			return true
		}
	}
	return len(p.rules) == 0
}

// RespondToPreflight responds to an OPTIONS request that has passed AllowOrigin. It allows
// any request header, because tracing and HTTP libraries add their own headers. It echoes
// the requested header names, because browsers do not treat "*" as a wildcard in requests
// with credentials (Fetch Standard, CORS protocol).
func RespondToPreflight(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Vary", "Origin, Access-Control-Request-Headers")
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	if requested := r.Header.Values("Access-Control-Request-Headers"); len(requested) > 0 {
		h.Set("Access-Control-Allow-Headers", strings.Join(requested, ", "))
	}
	h.Set("Access-Control-Max-Age", preflightSeconds)
	w.WriteHeader(http.StatusNoContent)
}
