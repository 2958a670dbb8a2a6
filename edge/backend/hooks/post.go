package hooks

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/trace"
)

// Post is an HTTP request in the JSON format of another product. It is scheduled, timed and counted
// like a hook request, but is never cached or approved during an outage.
type Post struct {
	Hook                  string // one of Names
	Tenant, User, Session string
	Remote                string // set for a client that has not been identified yet
	Trace                 string
	Header                http.Header
	Body                  []byte
	// IsFinal reports whether Read must receive a response with the status, even if it is a redirect.
	IsFinal func(status int) bool
	// Read interprets the response. It may also be called after the request has timed out.
	Read func(PostResponse) (refused bool, err error)
}

// PostResponse is the last response to a Post.
type PostResponse struct {
	Status int
	Body   []byte
	// LostRequest is true if a redirect has replaced the request with a GET request without a body.
	LostRequest bool
}

// minOrderedWait lets a burst of one session's requests wait for each other.
const minOrderedWait = 10 * time.Second

// NewPoster returns a Client that is used only with Send. It posts to exactly cfg.URL, without an
// HTTP proxy, and follows redirects. If inOrder is true, it sends the requests of a session one at a time.
func NewPoster(cfg Config, inOrder bool, r Recorder, report func(error)) (*Client, error) {
	u, err := url.Parse(cfg.URL)
	if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return nil, fmt.Errorf("%s is not an HTTP URL", names.RedactURLs(cfg.URL))
	}
	cfg.URL, cfg.isDirect = u.Scheme+"://"+u.Host, true
	c, err := New(cfg, r, report)
	if err != nil {
		return nil, err
	}
	c.caller = &postCaller{observedClient{newRedirectingClient(c.transport)}, c.transport.Origin() + u.RequestURI()}
	if inOrder {
		c.scheduler.perSession, c.scheduler.maxWait = 1, max(c.scheduler.maxWait, minOrderedWait)
	}
	return c, nil
}

// Send schedules p and calls done exactly once. The error is nil if p.Read has accepted a response,
// even a refusal. Otherwise it is the error for the client.
func (c *Client) Send(p Post, done func(error)) {
	r := &request{
		hook:    p.Hook,
		message: wrapperspb.Bytes(p.Body),
		post:    &p,
		trace:   p.Trace,
		tenant:  p.Tenant,
		session: p.Session,
	}
	r.requester = requester{tenant: p.Tenant, user: p.User}
	if p.Remote != "" {
		r.requester = requesterAt(p.Remote)
	}
	r.done = func(_ decision, err error) {
		if _, refused := err.(denial); refused {
			err = nil
		}
		done(err)
	}
	c.submit(r)
}

// postCaller sends a request's Post.
type postCaller struct {
	client observedClient
	url    string
}

// call implements caller.
func (p *postCaller) call(ctx context.Context, r *request) result {
	x := &r.exchange
	observed := context.WithValue(x.observe(ctx), postKey{}, r.post)
	post, err := http.NewRequestWithContext(observed, http.MethodPost, p.url, bytes.NewReader(r.post.Body))
	if err != nil {
		return result{failure: &Failure{Invalid, err}}
	}
	post.Header = r.post.Header
	post.Header.Set("Content-Type", "application/json")
	trace.Inject(trace.CarrierOf(ctx), post.Header.Set)
	if r.hook != "publish" && r.hook != "rpc" { // see httpCaller.call; these backends do not expect an action twice
		post.Header["Idempotency-Key"] = []string{}
	}
	response, err := p.client.Do(post)
	if err != nil {
		return result{failure: x.classify(ctx, err)}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return result{failure: x.classify(ctx, err)}
	case len(body) > maxResponseBytes:
		return result{failure: failInvalid(fmt.Errorf("the body is larger than %d bytes", maxResponseBytes))}
	}
	return r.readPosted(PostResponse{
		Status:      response.StatusCode,
		Body:        trimBody(body),
		LostRequest: response.Request.Method != http.MethodPost,
	})
}

func (r *request) readPosted(response PostResponse) result {
	if name, found := findDuplicateMember(response.Body); found {
		return result{failure: failInvalid(fmt.Errorf("duplicate field %q", names.Clip(name)))}
	}
	switch refused, err := r.post.Read(response); {
	case err != nil && isUnavailable(response.Status):
		return result{failure: &Failure{Unavailable, err}}
	case err != nil:
		return result{failure: failInvalid(err)}
	case refused:
		return result{decision: newDenial(r.hook, new(clientv1.Error))}
	}
	return result{decision: newDecision(r.hook)}
}
