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

// Defaults of Config.
const (
	DefaultTimeout     = 3 * time.Second // clients wait 10 s for their connect
	DefaultMaxInFlight = 1000
)

// hookPlaceholder stands for the name of the hook in the path of an HTTP URL.
const hookPlaceholder = "{hook}"

// Config describes the application and the limits of the requests to it.
type Config struct {
	// URL has the scheme http or https for JSON, grpc or grpcs for gRPC, or nats for requests
	// over the NATS connection of the node. The name of the hook is appended to an HTTP URL,
	// unless its path contains {hook}.
	URL string
	// Ask sends the requests for a nats URL.
	Ask Ask
	// Claims returns the claims of a session that only applications receive, as a JSON object
	// or nil. It may be nil.
	Claims func(session string) []byte
	// ClaimFilter filters the claims of connect decisions. If it is nil, they are all public.
	ClaimFilter actors.ClaimFilter
	// Headers are the names of the handshake headers that the connect hook receives.
	Headers []string
	// Methods are the patterns of the rpc methods that the application responds to.
	Methods []string
	// Token is sent as Authorization: Bearer, unless it is empty.
	Token string
	// Timeout is how long the application may take to respond to one request.
	Timeout time.Duration
	// MaxInFlight bounds the requests that are at the application at the same time.
	MaxInFlight int
	// AllowOutage approves connections with a valid token, subscriptions and publications during
	// an outage. Otherwise clients are told to retry.
	AllowOutage bool
	// Log receives warnings about responses. It must limit their rate. It may be nil.
	Log *slog.Logger

	tls *tls.Config // for tests
}

// CheckURL reports why an address cannot be that of an application.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return errors.Unwrap(err) // without the text, which the caller has
	case u.Scheme == "nats":
		return checkSubject(u)
	case u.Scheme != "http" && u.Scheme != "https" && u.Scheme != "grpc" && u.Scheme != "grpcs":
		return fmt.Errorf("scheme %q: want http, https, grpc, grpcs or nats", u.Scheme)
	case u.Host == "":
		return errors.New("it names no host")
	case u.User != nil:
		return errors.New("it has a user: hooks.token is for that")
	case u.RawQuery != "" || u.Fragment != "":
		return errors.New("it has a query or a fragment: the name of the hook is appended to the path")
	case strings.HasPrefix(u.Scheme, "grpc") && strings.Contains(u.Path, hookPlaceholder):
		return errors.New(hookPlaceholder + " is only for http and https")
	}
	return nil
}

// checkSubject checks nats://SUBJECT.
func checkSubject(u *url.URL) error {
	if u.Port() != "" || u.User != nil || u.Path != "" || u.RawQuery != "" || u.Fragment != "" || names.CheckChannel(u.Host) != nil {
		return errors.New("want nats:// and a subject, such as nats://shop.hooks: the node asks over its own NATS connection")
	}
	return nil
}

// Subject returns that of nats://SUBJECT; ok is false for other addresses.
func Subject(text string) (subject string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "nats" {
		return "", false
	}
	return u.Host, true
}
