package app

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	appv1 "hawser/proto/app/v1"
)

const (
	contentType      = "application/proto"
	maxResponseBytes = 64 << 20
)

// Config configures a Client. URLs and Key are required.
type Config struct {
	// URLs lists the API addresses of one or more nodes, in the form http[s]://host[:port]. The
	// client uses one address at a time, and changes to the next after a temporary failure.
	URLs []string
	// Key is an API key. Stream requires the scope "publish".
	Key string
	// Tenant is used for requests that do not name a tenant. It may be empty if the key is limited
	// to one tenant.
	Tenant string
	// Transport sends the requests. By default, all clients share a copy of http.DefaultTransport
	// that keeps up to 256 idle connections to each node. The first call makes that copy. If the
	// program replaces http.DefaultTransport, the replacement is used as it is. Redirects are never
	// followed, because they could reveal the key.
	Transport http.RoundTripper
}

// Client calls the application API over HTTP. It is safe for concurrent use.
type Client struct {
	urls        []string
	key, tenant string
	http        http.Client
	current     atomic.Int64 // index of the URL in use
}

// ErrNotSent is wrapped by the error of a call that could not connect, and therefore had no effect.
var ErrNotSent = errors.New("the request was not sent")

// Error is the error response to a call.
type Error struct {
	Code    int // the HTTP status
	Message string
}

// Error returns the message and the code.
func (e *Error) Error() string { return fmt.Sprintf("app: %s (code %d)", e.Message, e.Code) }

// Temporary reports whether the same call might succeed if retried later.
func (e *Error) Temporary() bool {
	switch e.Code {
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// New returns a client, or an error if cfg is invalid. It does not contact a node.
func New(cfg Config) (*Client, error) {
	c := &Client{key: strings.TrimSpace(cfg.Key), tenant: cfg.Tenant, http: http.Client{Transport: cfg.Transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
	if cfg.Transport == nil {
		c.http.Transport = defaultTransport{}
	}
	if len(cfg.URLs) == 0 || c.key == "" {
		return nil, errors.New("app: Config.URLs and Config.Key are required")
	}
	for i, raw := range cfg.URLs {
		if u, err := url.Parse(raw); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" {
			return nil, fmt.Errorf("app: invalid Config.URLs[%d]: must have the form http[s]://host[:port]", i)
		}
		c.urls = append(c.urls, strings.TrimRight(raw, "/"))
	}
	return c, nil
}

// Call calls a method, such as "publish" or "state", and stores the result in response unless it
// is nil. If the node rejects the call, the error is an *Error. Call does not retry, because a
// call that has failed temporarily may still have taken effect.
func (c *Client) Call(ctx context.Context, method string, request, response proto.Message) error {
	body, err := proto.Marshal(c.withTenant(request))
	if err == nil {
		body, err = c.post(ctx, method, body)
	}
	if err == nil && response != nil {
		err = proto.Unmarshal(body, response)
	}
	if _, rejected := err.(*Error); err != nil && !rejected {
		return fmt.Errorf("app: %s: %w", method, err)
	}
	return err
}

// withTenant returns a copy of request with the default tenant, or request itself if it does not
// need one.
func (c *Client) withTenant(request proto.Message) proto.Message {
	if c.tenant == "" || request == nil {
		return request
	}
	m := request.ProtoReflect()
	if batch, ok := request.(*appv1.BatchRequest); ok && m.IsValid() {
		return c.withTenants(batch)
	}
	field := m.Descriptor().Fields().ByName("tenant")
	if !m.IsValid() || field == nil || m.Has(field) {
		return request
	}
	request = proto.Clone(request)
	request.ProtoReflect().Set(field, protoreflect.ValueOfString(c.tenant))
	return request
}

// withTenants is like withTenant for a batch, in which each command names its own tenant.
func (c *Client) withTenants(batch *appv1.BatchRequest) proto.Message {
	batch = proto.CloneOf(batch)
	for _, command := range batch.Commands {
		m := command.ProtoReflect()
		m.Range(func(field protoreflect.FieldDescriptor, request protoreflect.Value) bool {
			m.Set(field, protoreflect.ValueOfMessage(c.withTenant(request.Message().Interface()).ProtoReflect()))
			return false
		})
	}
	return batch
}

// post sends one request and returns the body of a successful response.
func (c *Client) post(ctx context.Context, method string, body []byte) (_ []byte, err error) {
	used := c.current.Load()
	defer func() {
		if err != nil && isTemporary(err) && ctx.Err() != context.Canceled {
			c.current.CompareAndSwap(used, (used+1)%int64(len(c.urls)))
		}
	}()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.urls[used]+"/v1/"+url.PathEscape(method), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+c.key)
	r.Header.Set("Content-Type", contentType)
	response, err := c.http.Do(r)
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponseBytes))
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode != http.StatusOK:
		var failure struct{ Message string }
		_ = json.Unmarshal(body, &failure) // a proxy's response has no message
		if response.StatusCode == http.StatusNotFound && failure.Message == "" {
			failure.Message = "the response does not come from the application API; check that Config.URLs matches applications.listen"
		}
		return nil, &Error{response.StatusCode, cmp.Or(failure.Message, http.StatusText(response.StatusCode))}
	case response.Header.Get("Content-Type") != contentType:
		return nil, &Error{http.StatusBadGateway, "the response does not come from the application API; check Config.URLs"}
	}
	return body, nil
}

// isTemporary reports whether a failed call is worth repeating, which includes all network errors.
func isTemporary(err error) bool {
	var rejected *Error
	return !errors.As(err, &rejected) || rejected.Temporary()
}
