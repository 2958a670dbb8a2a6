package adminclient

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"hawser/proto/names"
	"hawser/proto/support/ticks"
)

const (
	// headStart is how long the client waits for its preferred node to respond before it
	// checks whether other nodes are alive.
	headStart = 200 * time.Millisecond
	// stagger is the delay between the liveness checks of the remaining nodes. It gives
	// preference to addresses that appear earlier in the list.
	stagger = 50 * time.Millisecond
	// bodyPatience replaces the headStart timeout once the response has started to arrive.
	// This timeout is longer because abandoning a stream or a download costs more than
	// repeating a request.
	bodyPatience = 2 * time.Second
)

// ErrUnresponsive indicates that the client abandoned a read or a stream because the node
// stopped responding. The client does this only if another node is available, and it sends
// the next call to the available node. Use errors.Is to test for this error.
var ErrUnresponsive = errors.New("the node is not responding")

type unresponsiveError struct{ at, instead string }

// Error implements error.
func (e *unresponsiveError) Error() string {
	return names.RedactURLs(e.at) + ": " + ErrUnresponsive.Error()
}

// Unwrap returns ErrUnresponsive.
func (e *unresponsiveError) Unwrap() error { return ErrUnresponsive }

// findResponsive returns the first address that passes a liveness check. It starts with the
// preferred address. If that check fails or takes longer than the "patience" argument
// allows, it checks the other addresses. If no address responds, it returns the preferred
// address.
func (c *Client) findResponsive(ctx context.Context, preferred string, patience time.Duration) string {
	if len(c.urls) == 1 {
		return preferred
	}
	return cmp.Or(c.findFirst(ctx, preferred, patience, c.isAlive), preferred)
}

// findFirst returns the first address that passes the given check, or "" if none does. The
// checks run concurrently and start in the order described for findResponsive. All checks
// have finished when findFirst returns.
func (c *Client) findFirst(ctx context.Context, preferred string, patience time.Duration, check func(context.Context, string) bool) string {
	i := slices.Index(c.urls, preferred) // -1 if preferred is a leader address that is not in the list
	candidates := slices.Concat([]string{preferred}, c.urls[i+1:], c.urls[:max(i, 0)])

	var checks sync.WaitGroup
	defer checks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan string, len(candidates)) // a failed check sends ""; the channel is never closed
	timer := time.NewTimer(patience)
	defer timer.Stop()
	for started, failed := 0, 0; failed < len(candidates); timer.Reset(stagger) {
		if started < len(candidates) {
			at := candidates[started]
			started++
			checks.Go(func() {
				if !check(ctx, at) {
					at = ""
				}
				results <- at
			})
		}
		next := timer.C
		if started == len(candidates) {
			next = nil
		}
		select {
		case <-next:
		case at := <-results: // every check returns when ctx ends
			if at != "" {
				return at
			}
			failed++
		}
	}
	return ""
}

// isAlive reports whether a node is serving the given address. A 5xx status indicates that
// a proxy responded but could not reach the node.
func (c *Client) isAlive(ctx context.Context, at string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at+"/livez", nil)
	if err != nil {
		return false
	}
	response, err := c.http.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, 4<<10) // drain the body so that the connection can be reused
	return response.StatusCode < http.StatusInternalServerError
}

// tryRead makes one attempt at a request that has no side effects. It monitors the node's
// liveness until the response body is closed. It abandons the request if the node stops
// responding while another node is alive. A slow response alone is not a reason to abandon
// the request, because some reads take a long time.
func (c *Client) tryRead(ctx context.Context, r *request, at string, patience time.Duration) (*http.Response, error) {
	if len(c.urls) == 1 {
		return c.sendOnce(ctx, r, at)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	body := &watchedBody{ctx: ctx, cancel: cancel}
	var begun atomic.Bool
	body.watcher.Go(func() {
		for ticks.Sleep(ctx, patience) {
			wasBegun := begun.Load()
			if wasBegun {
				patience = max(patience, bodyPatience)
			}
			other := c.findResponsive(ctx, at, patience)
			if other != at && ctx.Err() == nil && wasBegun == begun.Load() {
				c.preferURL(other)
				cancel(&unresponsiveError{at: at, instead: other})
			}
		}
	})
	response, err := c.sendOnce(ctx, r, at)
	if err != nil {
		err = body.wrapIfUnresponsive(err)
		body.stop()
		return nil, err
	}
	begun.Store(true)
	body.ReadCloser, response.Body = response.Body, body
	return response, nil
}

// watchedBody wraps a response body. Until Close is called, it keeps checking that the
// responding node is alive.
type watchedBody struct {
	io.ReadCloser
	ctx     context.Context // the lifetime of the request
	cancel  context.CancelCauseFunc
	watcher sync.WaitGroup
}

// Read implements io.Reader.
func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil && err != io.EOF {
		err = b.wrapIfUnresponsive(err)
	}
	return n, err
}

// Close closes the body and waits for the liveness checks to finish.
func (b *watchedBody) Close() error {
	defer b.stop()
	return b.ReadCloser.Close()
}

func (b *watchedBody) stop() {
	b.cancel(nil)
	b.watcher.Wait()
}

// wrapIfUnresponsive returns an error that wraps ErrUnresponsive if the request was abandoned.
// Otherwise, it returns err.
func (b *watchedBody) wrapIfUnresponsive(err error) error {
	if cause := context.Cause(b.ctx); errors.Is(cause, ErrUnresponsive) {
		return cause
	}
	return err
}
