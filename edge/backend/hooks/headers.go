package hooks

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/trace"
)

// maxForwardedBytes keeps the headers of a request below 8 KiB, the default limit of nginx, Apache,
// Gunicorn and gRPC servers. A header that does not fit is only in the body.
const maxForwardedBytes = 7 << 10

// listHeaders returns the headers of a handshake sorted by name, so that equal requests have the
// same cache key. The node keeps the trace headers for itself; they differ in every handshake, so
// they are listed only if they are configured.
func listHeaders(all map[string]string, configured []string) (list []*appv1.ConnectHook_Header) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if (name == trace.Header || name == trace.StateHeader) && !slices.Contains(configured, name) {
			continue
		}
		list = append(list, &appv1.ConnectHook_Header{Name: name, Value: strings.ToValidUTF8(all[name], "\uFFFD")})
	}
	return list
}

// selectForwarded returns the headers of a connect request that are also sent as real headers. It
// logs the headers that are left out because of their values.
func (c *Client) selectForwarded(r *request) (forwarded []*appv1.ConnectHook_Header) {
	connect, ok := r.message.(*appv1.ConnectHook)
	if !ok || c.transport == nil {
		return nil
	}
	room, overGRPC := maxForwardedBytes, strings.HasPrefix(c.cfg.URL, "grpc")
	for _, header := range connect.Headers {
		size, reason := len(header.Name)+len(header.Value), ""
		switch {
		case !isForwardable(header.Name):
			continue
		case size > room:
			reason = "the headers exceed 7 KiB"
		case !isPrintable(header.Value):
			reason = "the value has a control character"
		case overGRPC && !isPrintableASCII(header.Value):
			reason = "gRPC metadata must be printable ASCII"
		default:
			forwarded, room = append(forwarded, header), room-size
			continue
		}
		c.cfg.Log.Warn("a client's header was sent to the connect hook only in the body, so session middleware cannot read it", "header", header.Name, "bytes", size, "reason", reason)
	}
	return forwarded
}

// setHeaders sets the headers that HTTP and gRPC requests have in common. A connect request
// repeats the headers of the handshake, so that session middleware finds the cookie.
func setHeaders(ctx context.Context, h http.Header, r *request, token string) {
	for _, header := range r.forwarded {
		h.Set(header.Name, header.Value)
	}
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
	trace.Inject(trace.CarrierOf(ctx), h.Set)
}

// reservedHeaders and reservedPrefixes name the headers that would let a client change how the
// request is framed, routed or authenticated, or which party it seems to come from.
var (
	reservedHeaders = []string{"accept", "accept-encoding", "authorization", "connection", "expect", "forwarded", "host", "idempotency-key", "keep-alive",
		"origin", "range", "te", "traceparent", "tracestate", "trailer", "transfer-encoding", "upgrade", "via", "x-method-override", "x-real-ip", "x-rewrite-url"}
	reservedPrefixes = []string{"connect-", "content-", "grpc-", "hw-", "if-", "proxy", "sec-", "x-forwarded-", "x-http-method", "x-original-"}
)

func isForwardable(name string) bool {
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-") // CGI does not distinguish the two
	return !slices.Contains(reservedHeaders, name) && !strings.HasSuffix(name, "-bin") && !strings.HasSuffix(name, "-ip") &&
		!slices.ContainsFunc(reservedPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// isPrintable reports whether net/http accepts a header value.
func isPrintable(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}

func isPrintableASCII(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' })
}
