package admission

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"hawser/proto/origin"
)

// preflightSeconds is how long a browser may cache the response to OPTIONS.
const preflightSeconds = "600"

// anonymousHeaders are request headers that cannot identify the user of a browser.
var anonymousHeaders = []string{"host", "origin", "user-agent", "accept-language", "traceparent", "tracestate"}

// mayIdentifyUser reports whether the application could log a user in by one of the headers.
func mayIdentifyUser(headers []string) bool {
	return slices.ContainsFunc(headers, func(name string) bool { return !slices.Contains(anonymousHeaders, strings.ToLower(name)) })
}

// AllowPage checks the origin of an HTTP request and sets the CORS headers of the response.
// If the origin is not allowed, it responds with RefuseOrigin and returns false.
func (a *Admission) AllowPage(w http.ResponseWriter, r *http.Request) bool {
	if a.setCORS(w.Header(), r) {
		return true
	}
	if page := r.Header.Get("Origin"); !isEmbedded(r) {
		a.origins.refused(a.pages.Load(), page, r.Host, time.Now())
	}
	RefuseOrigin.Answer(w)
	return false
}

// setCORS lets the page that sent r read the response. It returns false if the page's origin
// is not allowed.
func (a *Admission) setCORS(h http.Header, r *http.Request) bool {
	p, page := a.pages.Load(), r.Header.Get("Origin")
	h.Set("Vary", "Origin")
	h.Set("Cache-Control", "no-store")
	if !p.allowFetch(page, r.Host) || isEmbedded(r) {
		return false
	}
	if page != "" {
		h.Set("Access-Control-Allow-Origin", page)
		h.Set("Access-Control-Expose-Headers", "Retry-After")
		if !a.loginByHeader || p.trusts(page) {
			h.Set("Access-Control-Allow-Credentials", "true")
		}
	}
	return true
}

// isEmbedded reports whether another site caused the request with an element such as <img>
// or a link. Browsers send such a request without Origin, and possibly with cookies.
func isEmbedded(r *http.Request) bool {
	return r.Header.Get("Origin") == "" && r.Header.Get("Sec-Fetch-Site") == "cross-site"
}

// trusts reports whether an allowed page may use the cookies of its user. That excludes
// pages that only "*" allows, and origins without a host, which any site can obtain.
func (p *pages) trusts(header string) bool {
	o, _ := origin.Parse(header)
	for i, rule := range p.rules {
		if p.texts[i] != origin.Any && o.Host != "" && rule.Allows(o) {
			return true
		}
	}
	return len(p.rules) == 0
}

// AnswerPreflight responds to OPTIONS after AllowPage. An allowed page may send any header,
// because tracing and HTTP libraries add their own. The names are echoed because browsers
// do not treat "*" as a wildcard in requests with credentials (Fetch Standard, CORS protocol).
func AnswerPreflight(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Vary", "Origin, Access-Control-Request-Headers")
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	if requested := r.Header.Values("Access-Control-Request-Headers"); len(requested) > 0 {
		h.Set("Access-Control-Allow-Headers", strings.Join(requested, ", "))
	}
	h.Set("Access-Control-Max-Age", preflightSeconds)
	w.WriteHeader(http.StatusNoContent)
}
