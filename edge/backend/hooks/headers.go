package hooks

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/trace"
)

// maxForwardedBytes keeps the total size of a request's headers below 8 KiB, the default
// limit of nginx, Apache, Gunicorn and gRPC servers. A header that does not fit is still
// listed in the request body, but is not sent as a header.
const maxForwardedBytes = 7 << 10

// MaxHeaders limits the number of handshake headers that are kept for the connect hook while a
// connection is being established.
const MaxHeaders = 16

// CheckHeader returns an error if a name cannot be listed in Config.Headers.
func CheckHeader(name string) error {
	switch canonical := http.CanonicalHeaderKey(name); {
	case strings.HasPrefix(canonical, "Hw-"):
		return errors.New("must not include headers that start with Hw-, because the node sets those headers and a client could forge them")
	case !isHeaderName(name):
		return errors.New("must be a header name such as Cookie")
	}
	return nil
}

// isHeaderName reports whether s is a valid HTTP token (RFC 9110 §5.6.2).
func isHeaderName(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) })
}

// listHeaders returns the handshake headers sorted by name, so that identical requests
// produce the same cache key. The node always captures the trace headers for its own use.
// Because the trace headers differ in every handshake, they are included only if the
// configuration lists them explicitly.
func listHeaders(all map[string]string, configured []string) (list []*appv1.ConnectHook_Header) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if (name == trace.Header || name == trace.StateHeader) && !slices.Contains(configured, name) {
			continue
		}
		list = append(list, &appv1.ConnectHook_Header{Name: name, Value: strings.ToValidUTF8(all[name], "\uFFFD")})
	}
	return list
}

// listClientHeaders returns the configured headers from a connect command. The keys of the map are
// in canonical form.
func listClientHeaders(all map[string]string, configured []string) (list []*appv1.ConnectHook_Header) {
	for _, name := range configured {
		if value, ok := all[http.CanonicalHeaderKey(name)]; ok {
			list = append(list, &appv1.ConnectHook_Header{Name: name, Value: value})
		}
	}
	return list
}

// selectForwarded returns the handshake headers to send as HTTP headers or gRPC metadata
// with a connect request. These headers are also listed in the body. It logs a warning for
// each header that is omitted because its value is too large or invalid.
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
			reason = "the forwarded headers would exceed 7 KiB"
		case !isPrintable(header.Value):
			reason = "the value contains a control character"
		case overGRPC && !isPrintableASCII(header.Value):
			reason = "gRPC metadata must be printable ASCII"
		default:
			forwarded, room = append(forwarded, header), room-size
			continue
		}
		c.cfg.Log.Warn("client header cannot be forwarded to the connect hook as a header; the hook receives it only in the request body, so the backend's session middleware will not see it", "header", header.Name, "bytes", size, "reason", reason)
	}
	return forwarded
}

// setHeaders sets the headers that are common to HTTP and gRPC requests. A connect request
// also includes the handshake headers, so that the backend's session middleware can find
// the session cookie.
func setHeaders(ctx context.Context, h http.Header, r *request, token string) {
	for _, header := range r.forwarded {
		h.Set(header.Name, header.Value)
	}
	if token != "" {
		h.Set("Authorization", "Bearer "+token)
	}
	trace.Inject(trace.CarrierOf(ctx), h.Set)
}

// reservedHeaders and reservedPrefixes list the headers that are never forwarded. These
// headers would let a client disguise its origin or change how the request is framed,
// routed or authenticated.
var (
	reservedHeaders = []string{"accept", "accept-encoding", "authorization", "connection", "expect", "forwarded", "host", "idempotency-key", "keep-alive",
		"origin", "range", "te", "traceparent", "tracestate", "trailer", "transfer-encoding", "upgrade", "via", "x-method-override", "x-real-ip", "x-rewrite-url"}
	reservedPrefixes = []string{"connect-", "content-", "grpc-", "hw-", "if-", "proxy", "sec-", "x-forwarded-", "x-http-method", "x-original-"}
)

func isForwardable(name string) bool {
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-") // CGI does not distinguish underscores from hyphens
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
