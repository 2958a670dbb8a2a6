package outbound

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// failoverTimeout is the dial timeout that applies while there are other endpoints to try.
// It is short enough that most of a hook request's default 3-second timeout remains for the
// next endpoint.
const failoverTimeout = time.Second

var (
	errClosed    = errors.New("the transport is closed")
	errUnhealthy = errors.New("none of the backend's addresses has passed a health check")
)

// Config holds the origin and the connection settings of a Transport.
type Config struct {
	// URL specifies the origin. Its path is ignored. The http and https schemes use
	// HTTP/1.1, or HTTP/2 if the server offers it over TLS. The grpc and grpcs schemes
	// always use HTTP/2. With those two schemes, request URLs must use http and https,
	// respectively.
	URL string
	// Proxy selects a proxy in the same way as http.ProxyFromEnvironment. It is called only
	// once. If Proxy is nil or returns nil, the Transport connects directly. Otherwise the
	// proxy resolves the host name.
	Proxy func(*http.Request) (*url.URL, error)
	// TLS configures TLS connections. If it is nil, the system's root certificates are used.
	TLS *tls.Config
	// LookupHost resolves the host. If it is nil, the system's resolver is used.
	LookupHost func(ctx context.Context, host string) ([]string, error)
}

// UnreachableError reports that a request failed because a connection could not be
// established. The cause may be a failed host name lookup, or a dial or TLS handshake that
// failed or timed out. The error is also returned if none of the endpoints is healthy.
type UnreachableError struct{ Err error }

// Error returns the message of the underlying error.
func (e *UnreachableError) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *UnreachableError) Unwrap() error { return e.Err }

// Transport is an http.RoundTripper for one origin. It is safe for concurrent use.
type Transport struct {
	// Immutable after New.
	cfg       Config
	origin    url.URL // the scheme is always http or https, even for gRPC
	grpc      bool
	proxy     *url.URL // nil for direct connections
	proxyErr  error    // if not nil, every request fails with this error
	deadAfter time.Duration
	ctx       context.Context // canceled by Close
	cancel    context.CancelFunc

	connections atomic.Uint64
	resolving   sync.WaitGroup // running DNS lookups; incremented only while mu is held and before ctx is canceled

	// Guarded by mu, as are the fields of endpoints and pools.
	mu         sync.Mutex
	endpoints  []*endpoint // the backend's addresses; the slice is replaced instead of modified
	retired    map[*pool]struct{}
	turn       int
	resolvedAt time.Time
	resolveErr error
	resolvedCh chan struct{} // closed when the current DNS lookup ends; nil if no lookup is running
}

var _ http.RoundTripper = (*Transport)(nil)

// New returns a Transport without opening a connection. The caller must call Close.
func New(cfg Config) (*Transport, error) {
	u, err := url.Parse(cfg.URL)
	if err != nil {
		return nil, errors.Unwrap(err) // omit the URL, which may contain a secret
	}
	t := &Transport{cfg: cfg, origin: url.URL{Scheme: u.Scheme, Host: u.Host}, deadAfter: deadAfter, retired: make(map[*pool]struct{})}
	if secure, ok := strings.CutPrefix(u.Scheme, "grpc"); ok {
		t.origin.Scheme, t.grpc = "http"+secure, true
	}
	if t.origin.Scheme != "http" && t.origin.Scheme != "https" {
		return nil, fmt.Errorf("unsupported scheme %q; the scheme must be http, https, grpc or grpcs", u.Scheme)
	}
	if u.Host == "" {
		return nil, errors.New("the URL must include a host")
	}
	if cfg.LookupHost == nil {
		t.cfg.LookupHost = net.DefaultResolver.LookupHost
	}
	if cfg.Proxy != nil {
		t.proxy, t.proxyErr = cfg.Proxy(&http.Request{URL: &t.origin})
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

// Client returns an HTTP client that sends its requests through t. The client does not
// follow redirects, because a redirect could send a request to a server that is not in the
// configuration.
func (t *Transport) Client() *http.Client {
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// Origin returns the prefix that every request URL must start with, such as
// http://shop:9000.
func (t *Transport) Origin() string { return t.origin.String() }

// Connections returns the number of connections that t has opened so far. A change in this
// number indicates that the server may have restarted.
func (t *Transport) Connections() uint64 { return t.connections.Load() }

// Close rejects further requests and closes each connection as soon as its requests have
// ended. It does not cancel requests.
func (t *Transport) Close() {
	t.mu.Lock()
	t.cancel()
	var pools []*pool
	for _, e := range t.endpoints {
		pools = append(pools, e.pool)
	}
	t.mu.Unlock()
	t.resolving.Wait()
	t.retire(pools...)
}

// RoundTrip implements http.RoundTripper. The caller must close the response body. A
// request that has a body can fail over to another endpoint only if its GetBody field is
// set.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != t.origin.Scheme || !strings.EqualFold(strings.TrimSuffix(r.URL.Host, ":"), strings.TrimSuffix(t.origin.Host, ":")) {
		return reject(r, fmt.Errorf("the request URL does not match the origin %s", t.Origin()))
	}
	if to, ok := r.Context().Value(checkKey{}).(destination); ok {
		return t.send(r, to, dialTimeout)
	}
	if err := t.resolve(r.Context()); err != nil {
		return reject(r, &UnreachableError{err})
	}
	candidates := t.orderEndpoints()
	if len(candidates) == 0 {
		return reject(r, &UnreachableError{errUnhealthy})
	}
	hasBody := r.Body != nil && r.Body != http.NoBody
	for i := 0; ; i++ {
		last := i == len(candidates)-1 || hasBody && r.GetBody == nil
		timeout := dialTimeout
		if !last {
			timeout = connectBudget(r.Context())
		}
		response, err := t.send(r, destination{endpoint: candidates[i]}, timeout)
		if _, unreachable := errors.AsType[*UnreachableError](err); !unreachable || last || r.Context().Err() != nil {
			return response, err
		}
		if hasBody {
			retry := *r
			if retry.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
			r = &retry
		}
	}
}

// connectBudget returns how long a dial may take before the next endpoint is tried.
func connectBudget(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return max(min(failoverTimeout, time.Until(deadline)/2), time.Millisecond)
	}
	return failoverTimeout
}

// reject fails a request and closes its body, as an http.RoundTripper must.
func reject(r *http.Request, err error) (*http.Response, error) {
	if r.Body != nil {
		_ = r.Body.Close() // the body was not read
	}
	return nil, err
}
