package hooks

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"hawser/actors"
	"hawser/proto/names"
)

// Default values for Config.
const (
	DefaultTimeout     = 3 * time.Second // well below the clients' connect timeout of 10 s
	DefaultMaxInFlight = 1000
)

// hookPlaceholder is replaced by the hook's name in the path of an HTTP URL.
const hookPlaceholder = "{hook}"

// Config holds the backend's address and the limits on hook requests.
type Config struct {
	// URL is the address of the backend. The schemes http and https send JSON, and grpc and
	// grpcs use gRPC. The scheme "nats" sends requests over the node's NATS connection. The
	// hook's name is appended to an HTTP URL, unless the path contains {hook}.
	URL string
	// RequestNATS is used to send the requests if the scheme of URL is nats.
	RequestNATS NATSRequestFunc
	// Claims returns a session's backend-only claims as a JSON object, or nil if the
	// session does not have any. Claims may be nil.
	Claims func(session string) []byte
	// ClaimFilter filters the claims that the connect hook returns. If it is nil, they
	// are dropped.
	ClaimFilter actors.ClaimFilter
	// Headers lists the handshake headers to pass to the connect hook.
	Headers []string
	// Methods lists the patterns of the RPC methods that the rpc hook handles.
	Methods []string
	// Token, if not empty, is sent as a bearer token in the Authorization header.
	Token string
	// Timeout is how long the backend may take to respond to a request.
	Timeout time.Duration
	// MaxInFlight is the maximum number of concurrent requests to the backend.
	MaxInFlight int
	// CacheBytes limits the size of the cached decisions. If it is 0, the limit is 16 MiB.
	CacheBytes int
	// AllowOutage causes requests to be approved while the backend is down. It applies to
	// subscriptions, to publications, and to connections that have a valid token. If the
	// setting is false, clients receive a temporary error and can retry.
	AllowOutage bool
	// Log receives warnings about the backend's responses. The logger is responsible for
	// rate-limiting the warnings. Log may be nil.
	Log *slog.Logger

	isDirect bool // ignore the HTTP proxy that the environment names

	tls *tls.Config // custom TLS settings, used only by tests
}

// CheckURL returns an error if text is not a valid hook URL.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return errors.Unwrap(err) // omit the URL, which the caller already has
	case u.Scheme == "nats":
		return checkSubject(u)
	case u.Scheme != "http" && u.Scheme != "https" && u.Scheme != "grpc" && u.Scheme != "grpcs":
		return fmt.Errorf("unsupported scheme %q; the scheme must be http, https, grpc, grpcs or nats", u.Scheme)
	case u.Host == "":
		return errors.New("the URL must include a host")
	case u.User != nil:
		return errors.New("the URL must not contain credentials; use hooks.token instead")
	case u.RawQuery != "" || u.Fragment != "":
		return errors.New(
			"the URL must not include a query or a fragment, because the hook's name is appended to its path",
		)
	case strings.HasPrefix(u.Scheme, "grpc") && strings.Contains(u.Path, hookPlaceholder):
		return errors.New(hookPlaceholder + " can be used only in http and https URLs")
	}
	return nil
}

// checkSubject validates a URL of the form nats://SUBJECT.
func checkSubject(u *url.URL) error {
	hasPortOrUser := u.Port() != "" || u.User != nil
	hasSuffix := u.Path != "" || u.RawQuery != "" || u.Fragment != ""
	if hasPortOrUser || hasSuffix || names.CheckDotted(u.Host) != nil {
		return errors.New("a nats:// URL must contain only a subject (for example, nats://shop.hooks), " +
			"because hook requests use the node's own NATS connection")
	}
	return nil
}

// Subject returns the subject of a URL of the form nats://SUBJECT. For any other URL, ok is
// false.
func Subject(text string) (subject string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "nats" {
		return "", false
	}
	return u.Host, true
}
