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
	"hawser/proto/support/ticks"
)

// maxAnswer bounds what is read of an answer: a ring of 10000 nodes is 10 MB.
const maxAnswer = 64 << 20 // bytes

// request is one call.
type request struct {
	method string
	path   string
	query  url.Values
	body   []byte // nil: none
	media  string // of body; JSON by default
	accept string
	key    string // idempotency key; of changes
	option options

	lastEvent string // for Last-Event-ID
	attempts  int    // 0: Config.Attempts
	once      bool   // a second execution would repeat the effect
}

// call makes a request and decodes its answer.
func call[T any](ctx context.Context, c *Client, method, path string, query url.Values, input any, opts []Option) (*T, error) {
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
	answer, err := c.do(ctx, &r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	out := new(T)
	if err := json.NewDecoder(io.LimitReader(answer.Body, maxAnswer)).Decode(out); err != nil {
		return nil, fmt.Errorf("adminclient: %s %s: answer: %w", method, path, err)
	}
	return out, nil
}

// do tries until an answer is final. The caller closes its body.
func (c *Client) do(ctx context.Context, r *request) (*http.Response, error) {
	at := c.current()
	attempts, patience := cmp.Or(r.attempts, c.cfg.Attempts), headStart
	var last error
	for try := 1; ; try++ {
		var answer *http.Response
		var err error
		if r.method == http.MethodGet {
			answer, err = c.tryRead(ctx, r, at, patience)
		} else {
			at = c.findResponsive(ctx, at, patience)
			answer, err = c.tryChange(ctx, r, at)
		}
		if err == nil {
			c.remember(at)
			return answer, nil
		}
		if answered(err) || !answered(last) { // a node's answer is worth more than the silence of others
			last = err
		}
		var hung *unresponsiveError
		switch {
		case errors.Is(err, ErrUnknownOutcome):
			return nil, err
		case ctx.Err() != nil || !temporary(err) || len(c.urls) == 1 && untrusted(err):
			return nil, last
		case try == attempts && r.attempts > 0:
			return nil, last
		case try == attempts:
			return nil, fmt.Errorf("adminclient: gave up after %d tries: %w", attempts, last)
		case errors.As(err, &hung):
			at, patience = hung.instead, 2*patience // if all nodes are slow, one of them must get enough time
			continue
		}
		at = c.after(at, err)
		if !ticks.Sleep(ctx, c.pause(try, last)) {
			return nil, errors.Join(last, context.Cause(ctx))
		}
	}
}

// current returns the address that responded last.
func (c *Client) current() string { return c.urls[int(c.next.Load())%len(c.urls)] }

// try is one request to one address.
func (c *Client) try(ctx context.Context, r *request, at string) (*http.Response, error) {
	request, err := c.build(ctx, r, at)
	if err != nil {
		return nil, err
	}
	answer, err := c.http.Do(request)
	if err != nil {
		return nil, fmt.Errorf("adminclient: %w", err)
	}
	if answer.StatusCode == http.StatusOK {
		return answer, nil
	}
	defer answer.Body.Close()
	return nil, failure(answer)
}

// build makes the HTTP request.
func (c *Client) build(ctx context.Context, r *request, at string) (*http.Request, error) {
	target := at + r.path
	if query := r.values().Encode(); query != "" {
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
		request.GetBody = nil // otherwise net/http resends a request with an idempotency key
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

// values is the query with that of the options.
func (r *request) values() url.Values {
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

// failed is an error answer with its advice.
type failed struct {
	answer *api.Error
	after  time.Duration // of Retry-After; 0 without
}

// Error is the answer's.
func (f *failed) Error() string { return f.answer.Error() }

// Unwrap lets errors.As find the *api.Error.
func (f *failed) Unwrap() error { return f.answer }

// failure reads an error answer. One of a proxy in between may have another form.
func failure(answer *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 64<<10)) // what is there is enough
	var f api.Failure
	if err := json.Unmarshal(text, &f); err != nil || f.Error.Reason == "" {
		proxy := answer.StatusCode == 502 || answer.StatusCode == 503 || answer.StatusCode == 504
		f.Error = api.Error{Code: answer.StatusCode, Reason: api.ReasonUnavailable, Temporary: proxy,
			Message: fmt.Sprintf("%s is no answer of hawser: %s", answer.Status, strings.TrimSpace(string(text[:min(len(text), 200)])))}
	}
	seconds, _ := strconv.Atoi(answer.Header.Get("Retry-After"))
	return &failed{&f.Error, time.Duration(max(0, seconds)) * time.Second}
}

// answered reports whether a node spoke.
func answered(err error) bool {
	var f *failed
	return errors.As(err, &f)
}

// temporary reports whether another try may work: there was no answer, or the answer
// says so.
func temporary(err error) bool {
	var f *failed
	if errors.As(err, &f) {
		return f.answer.Temporary
	}
	return true
}

// untrusted reports whether the server's certificate is at fault: another try
// there ends no better.
func untrusted(err error) bool {
	var certificate *tls.CertificateVerificationError
	return errors.As(err, &certificate)
}

// after is where to try next: the leader's, or the next address.
func (c *Client) after(at string, err error) string {
	var f *failed
	if errors.As(err, &f) && f.answer.LeaderURL != "" && f.answer.LeaderURL != at && c.trusts(f.answer.LeaderURL) {
		return strings.TrimSuffix(f.answer.LeaderURL, "/")
	}
	i := slices.Index(c.urls, at)
	return c.urls[(i+1)%len(c.urls)]
}

// trusts keeps the token off the wire in clear where it was not so before.
func (c *Client) trusts(target string) bool {
	return strings.HasPrefix(target, "https://") || slices.ContainsFunc(c.urls, func(u string) bool { return strings.HasPrefix(u, "http://") })
}

// remember begins the next call where this one was answered.
func (c *Client) remember(at string) {
	if i := slices.Index(c.urls, at); i >= 0 {
		c.next.Store(uint32(i))
	}
}

// pause is before a try: what the answer advised, or one that grows, with half
// of it at random so that many clients spread.
func (c *Client) pause(try int, last error) time.Duration {
	pause := min(maxPause, c.cfg.Pause<<(try-1))
	var f *failed
	if errors.As(last, &f) && f.after > 0 {
		pause = min(pause, f.after)
	}
	return pause/2 + mathrand.N(pause/2+1)
}
