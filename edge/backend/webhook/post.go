package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"hawser/edge/backend/outbound"
)

const (
	// maxAnswer is how much of an answer is read. What it says does not matter.
	maxAnswer = 4 << 10 // bytes
	userAgent = "hawser-webhook"
	jsonType  = "application/json"
)

// failure is why a receiver did not take a request.
type failure struct {
	err         error
	unreachable bool          // no connection could be made
	unavailable bool          // the status is about the receiver, and usually not about the events
	wait        time.Duration // how long it wants to be left alone
}

// post sends some events of one tenant to a receiver; nil: it took them.
func post(ctx context.Context, client *http.Client, r Receiver, events []*event) *failure {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	id, body := requestOf(r, events)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.URL, bytes.NewReader(body))
	if err != nil {
		return &failure{err: err, unreachable: true}
	}
	now := time.Now()
	// Standard Webhooks names the headers in lower case; HTTP does not care.
	request.Header.Set("Webhook-Id", id)
	request.Header.Set("Webhook-Timestamp", strconv.FormatInt(now.Unix(), 10))
	request.Header.Set("Webhook-Signature", sign(r.Secrets, id, now, body))
	request.Header.Set("Content-Type", jsonType)
	request.Header.Set("User-Agent", userAgent)
	request.Header.Set("Accept-Encoding", "identity")
	answer, err := client.Do(request)
	if err != nil {
		return failureOf(err)
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, maxAnswer) // the status has been said
	return judge(answer)
}

// requestOf returns the id and the body of a request: an event, or where the receiver
// takes several a list of them.
func requestOf(r Receiver, events []*event) (id string, body []byte) {
	if r.Batch == 1 {
		return events[0].id, events[0].body
	}
	body = append(body, '[')
	for i, e := range events {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, e.body...)
	}
	id = events[0].id
	if len(events) > 1 {
		id = fmt.Sprintf("%s_%d", id, len(events))
	}
	return id, append(body, ']')
}

// failureOf classifies a request that got no response.
func failureOf(err error) *failure {
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err // without the URL, which may contain a secret
	}
	if _, unreachable := errors.AsType[*outbound.UnreachableError](err); unreachable {
		return &failure{err: err, unreachable: true}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("no response within the timeout")
	}
	return &failure{err: err}
}

// judge reads an answer as Standard Webhooks says: 2xx is the only success.
func judge(answer *http.Response) *failure {
	code := answer.StatusCode
	if code >= 200 && code < 300 {
		return nil
	}
	f := &failure{err: fmt.Errorf("status %d %s", code, http.StatusText(code)), wait: retryAfter(answer.Header.Get("Retry-After"))}
	switch {
	case code >= 300 && code < 400:
		f.err = fmt.Errorf("status %d: redirects are not followed, so set url to the target of the redirect", code)
		f.unavailable = true
	case code == http.StatusGone:
		f.err = errors.New("status 410 Gone: the receiver wants no more events, so remove it from webhooks")
		f.unavailable, f.wait = true, maxRetryAfter
	case code == http.StatusTooManyRequests, code == http.StatusServiceUnavailable:
		f.unavailable = true
	}
	return f
}

// retryAfter reads the header, as seconds or a date.
func retryAfter(text string) time.Duration {
	if seconds, err := strconv.Atoi(text); err == nil {
		return time.Duration(min(max(seconds, 0), int(maxRetryAfter/time.Second))) * time.Second
	}
	if at, err := http.ParseTime(text); err == nil {
		return max(time.Until(at), 0)
	}
	return 0
}
