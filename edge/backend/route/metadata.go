package route

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"hawser/proto/claims"
	"hawser/proto/names"
	"hawser/proto/support/status"
	"hawser/proto/trace"
)

const userHeader = "Hw-User"

// setMetadata sets the gRPC metadata that identifies the caller to the service. The client
// controls only the trace context.
func (c *call) setMetadata(h http.Header) {
	c.route.backend.token.setHeader(h)
	h.Set("Hw-Tenant", c.Tenant)
	h.Set("Hw-Session", c.Session)
	if c.Path != "" {
		h.Set("Hw-Path", c.Path)
	}
	if c.User != "" {
		h.Set(userHeader, headerText(c.User))
	}
	for _, claim := range claims.Headers(c.Claims) {
		h.Set(claim.Name, headerText(claim.Value))
	}
	// If the call is not part of a trace, do not send a traceparent header. Generating an
	// unsampled parent would stop the service from recording its own spans.
	parent := trace.Parse(c.Trace)
	if parent.IsValid() {
		trace.Inject(c.Trace, h.Set)
	} else {
		_, _ = rand.Read(parent.Trace[:]) // never fails
	}
	h.Set("X-Request-Id", hex.EncodeToString(parent.Trace[:]))
}

// headerText escapes text as printable ASCII, which gRPC requires for metadata. Bytes
// outside that range, percent signs, and a leading or trailing space are written as %XX.
func headerText(text string) string {
	var b strings.Builder
	for i := range len(text) {
		if c := text[i]; c <= ' ' && (c < ' ' || i == 0 || i == len(text)-1) || c > '~' || c == '%' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// readUser returns the user ID from the hw-user header or trailer of a service's response.
// It returns "" if neither is present.
func readUser(metadata []http.Header) (string, error) {
	var values []string
	for _, h := range metadata {
		values = append(values, h.Values(userHeader)...)
	}
	switch values = slices.Compact(values); {
	case len(values) > 1:
		return "", status.Permanent(status.Internal, "the service returned conflicting values in the \"hw-user\" metadata")
	case len(values) == 0 || values[0] == "":
		return "", nil
	}
	user, err := url.PathUnescape(values[0])
	if err == nil {
		err = names.CheckUser(user)
	}
	if err != nil {
		return "", status.Permanent(status.Internal, "the service returned an invalid user ID in the \"hw-user\" metadata: "+err.Error())
	}
	return user, nil
}
