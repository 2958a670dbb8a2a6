package admission

import (
	"net/http"
	"net/url"
	"strings"
)

// MergeSlashes removes the empty segments before and after the first segment of a request's path. A
// proxy leaves them if it strips or replaces a prefix, as in //app/KEY and /ws//demo. The rest of the
// path is unchanged, because the backend receives it. The APIs for backends keep their exact paths,
// because a proxy that blocks /api may let //api pass.
func MergeSlashes(r *http.Request) {
	if !strings.Contains(r.URL.Path, "//") {
		return
	}
	first, rest, hasRest := strings.Cut(strings.TrimLeft(r.URL.EscapedPath(), "/"), "/")
	escaped := "/" + first
	if hasRest {
		escaped += "/" + strings.TrimLeft(rest, "/")
	}
	path, err := url.PathUnescape(escaped)
	if isAPI := strings.HasPrefix(path+"/", "/api/") || strings.HasPrefix(path+"/", "/apps/"); err == nil && !isAPI {
		r.URL.Path, r.URL.RawPath = path, escaped
	}
}
