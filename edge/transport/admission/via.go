package admission

import (
	"context"
	"net/http"
)

type viaProxyKey struct{}

// WithProxy marks the requests of ctx as coming from a proxy that the configuration lists.
func WithProxy(ctx context.Context) context.Context {
	return context.WithValue(ctx, viaProxyKey{}, true)
}

// ViaProxy reports whether a request came through a proxy. The headers need no trusted source,
// because a client that forges them only gives up the direct URLs of nodes.
func ViaProxy(r *http.Request) bool {
	h := r.Header
	return len(h[forwardedFor])+len(h["X-Forwarded-Proto"])+len(h["Forwarded"]) > 0 || r.Context().Value(viaProxyKey{}) != nil
}
