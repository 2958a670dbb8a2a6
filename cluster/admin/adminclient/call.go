package adminclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/backoff"
	"hawser/proto/support/ticks"
)

// maxResponseBytes limits the size of a response. A ring of 10,000 nodes takes about 10 MB.
const maxResponseBytes = 64 << 20

// request holds the parameters of one call.
type request struct {
	method string
	path   string
	query  url.Values
	body   []byte // nil if there is no body
	media  string // media type of body; JSON by default
	accept string
	key    string // idempotency key; set only for requests that make changes
	option options

	lastEvent string // value of the Last-Event-ID header
	attempts  int    // maximum number of attempts; if 0, Config.Attempts applies
	once      bool   // true if the request is not idempotent and must not be resent
}

// call sends a request and decodes the JSON response.
func call[T any](
	ctx context.Context,
	c *Client,
	method, path string,
	query url.Values,
	input any,
	opts []Option,
) (*T, error) {
	r := request{method: method, path: path, query: query}
	for _, o := range opts {
		o(&r.option)
	}
	if method != http.MethodGet {
		r.key = cmp.Or(r.option.key, rand.Text())
		r.once = !r.option.dryRun && !isIdempotent(path, input)
	}
	if input != nil {
		body, err := json.Marshal(input)
		if err != nil {
			return nil, fmt.Errorf("adminclient: %s %s: %w", method, path, err)
		}
		r.body = body
	}
	response, err := c.do(ctx, &r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	out := new(T)
	if err := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes)).Decode(out); err != nil {
		return nil, fmt.Errorf("adminclient: %s %s: cannot decode response: %w", method, path, err)
	}
	return out, nil
}

// do sends r and retries until it succeeds, fails permanently or runs out of attempts. The
// caller must close the response body.
func (c *Client) do(ctx context.Context, r *request) (*http.Response, error) {
	at := c.currentURL()
	attempts, patience := cmp.Or(r.attempts, c.cfg.Attempts), headStart
	var last error
	for try := 1; ; try++ {
		var response *http.Response
		var err error
		if r.method == http.MethodGet {
			response, err = c.tryRead(ctx, r, at, patience)
		} else {
			at = c.findResponsive(ctx, at, patience)
			response, err = c.tryChange(ctx, r, at)
		}
		if err == nil {
			c.preferURL(at)
			return response, nil
		}
		if isResponseError(err) || !isResponseError(last) {
			// Prefer to report an error response, which is more informative than a connection error.
			last = err
		}
		var hung *unresponsiveError
		switch {
		case errors.Is(err, ErrUnknownOutcome):
			return nil, err
		case ctx.Err() != nil || !isTemporary(err):
			return nil, last
		case len(c.urls) == 1 && isUntrustedCertificate(err):
			return nil, last
		case try == attempts && r.attempts > 0:
			return nil, last
		case try == attempts:
			return nil, fmt.Errorf("adminclient: failed after %d attempts: %w", attempts, last)
		case errors.As(err, &hung):
			// Double the timeout, so that the call can succeed even if all nodes are slow.
			at, patience = hung.instead, 2*patience
			continue
		}
		at = c.nextAddress(at, err)
		if !ticks.Sleep(ctx, c.retryDelay(try, last)) {
			return nil, errors.Join(last, context.Cause(ctx))
		}
	}
}

// currentURL returns the URL of the node that responded most recently.
func (c *Client) currentURL() string { return c.urls[int(c.next.Load())%len(c.urls)] }

// sendOnce sends one request to one address.
func (c *Client) sendOnce(ctx context.Context, r *request, at string) (*http.Response, error) {
	request, err := c.buildRequest(ctx, r, at)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("adminclient: %w", err)
	}
	if response.StatusCode == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	return nil, readError(response)
}

// buildRequest creates the HTTP request for one attempt.
func (c *Client) buildRequest(ctx context.Context, r *request, at string) (*http.Request, error) {
	target := at + r.path
	if query := r.queryValues().Encode(); query != "" {
		target += "?" + query
	}
	var body io.Reader
	if r.body != nil {
		body = bytes.NewReader(r.body)
	}
	request, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return nil, fmt.Errorf("adminclient: %w", err)
	}
	h := request.Header
	set := func(name, value string) {
		if value != "" {
			h.Set(name, value)
		}
	}
	set("Accept", cmp.Or(r.accept, "application/json"))
	set("Idempotency-Key", r.key)
	set("Last-Event-ID", r.lastEvent)
	if r.once {
		request.GetBody = nil // otherwise, net/http may resend any request that has an idempotency key
	}
	if r.body != nil {
		set("Content-Type", cmp.Or(r.media, "application/json"))
	}
	if c.cfg.Token != "" {
		set("Authorization", "Bearer "+c.cfg.Token)
	}
	if r.option.ifMatch > 0 {
		set("If-Match", `"`+strconv.FormatUint(r.option.ifMatch, 10)+`"`)
	}
	if r.method != http.MethodGet {
		set("Hawser-Cluster", c.cfg.ClusterID)
	}
	return request, nil
}

// queryValues returns the request's query parameters, including those set by options.
func (r *request) queryValues() url.Values {
	query := url.Values{}
	for name, values := range r.query {
		query[name] = values
	}
	if r.option.dryRun {
		query.Set("dry_run", "1")
	}
	if r.option.consistency != "" {
		query.Set("consistency", r.option.consistency)
	}
	if r.option.recent > 0 {
		query.Set("recent", strconv.Itoa(r.option.recent))
	}
	return query
}

// responseError is an error response together with its suggested retry delay.
type responseError struct {
	apiErr     *api.Error
	retryAfter time.Duration // from Retry-After; 0 if the header is absent
}

// Error returns the message of the API error.
func (f *responseError) Error() string { return f.apiErr.Error() }

// Unwrap returns the underlying *api.Error.
func (f *responseError) Unwrap() error { return f.apiErr }

// plainHTTPResponse is the response of net/http to a plain HTTP request on a TLS port.
const plainHTTPResponse = "Client sent an HTTP request to an HTTPS server"

// readError parses an error response. It also handles responses in other formats, such as
// those from a proxy.
func readError(response *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10)) // a partial body is sufficient
	var f api.Failure
	if err := json.Unmarshal(text, &f); err != nil || f.Error.Reason == "" {
		proxy := response.StatusCode == 502 || response.StatusCode == 503 || response.StatusCode == 504
		f.Error = api.Error{
			Code:      response.StatusCode,
			Reason:    api.ReasonUnavailable,
			Temporary: proxy,
			Message: fmt.Sprintf("response %s did not come from hawser: %s",
				response.Status, strings.TrimSpace(string(text[:min(len(text), 200)]))),
		}
		if bytes.HasPrefix(text, []byte(plainHTTPResponse)) {
			f.Error.Message = "this port uses TLS; change the admin URL from http:// to https://"
		}
	}
	seconds, _ := strconv.Atoi(response.Header.Get("Retry-After"))
	return &responseError{&f.Error, time.Duration(max(0, seconds)) * time.Second}
}

// isResponseError reports whether err is an HTTP error response rather than a transport
// error.
func isResponseError(err error) bool {
	var f *responseError
	return errors.As(err, &f)
}

// isTemporary reports whether a request is worth retrying after err. That is the case for
// transport errors and for responses that are marked as temporary.
func isTemporary(err error) bool {
	var f *responseError
	if errors.As(err, &f) {
		return f.apiErr.Temporary
	}
	return true
}

// isUntrustedCertificate reports whether the server's certificate failed verification. Retrying the same
// address does not help in that case.
func isUntrustedCertificate(err error) bool {
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate)
}

// nextAddress returns the node address to use for the next attempt. If err specifies the
// leader's address, that address is preferred.
func (c *Client) nextAddress(at string, err error) string {
	var f *responseError
	if errors.As(err, &f) && f.apiErr.LeaderURL != "" && f.apiErr.LeaderURL != at &&
		c.canSendTokenTo(f.apiErr.LeaderURL) {
		return strings.TrimSuffix(f.apiErr.LeaderURL, "/")
	}
	i := slices.Index(c.urls, at)
	return c.urls[(i+1)%len(c.urls)]
}

// canSendTokenTo reports whether the token may be sent to target. Plain HTTP is allowed only if one
// of the configured addresses already uses it.
func (c *Client) canSendTokenTo(target string) bool {
	return strings.HasPrefix(target, "https://") ||
		slices.ContainsFunc(c.urls, func(u string) bool { return strings.HasPrefix(u, "http://") })
}

// preferURL makes the next call start at the given address.
func (c *Client) preferURL(at string) {
	if i := slices.Index(c.urls, at); i >= 0 {
		c.next.Store(uint32(i))
	}
}

// retryDelay returns the delay before the next attempt. The delay grows exponentially and is
// capped by Retry-After. Half of the delay is randomized, so that clients do not retry in
// lockstep.
func (c *Client) retryDelay(try int, last error) time.Duration {
	retryBackoff := backoff.Policy{First: c.cfg.Pause, Max: maxPause}
	pause := retryBackoff.Delay(try - 1)
	var f *responseError
	if errors.As(last, &f) && f.retryAfter > 0 {
		pause = min(pause, f.retryAfter)
	}
	return pause/2 + mathrand.N(pause/2+1)
}
