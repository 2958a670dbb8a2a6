package operate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

const (
	// quickCheck is how long "hawser doctor" waits for the remaining --admin URLs if one
	// URL responds quickly.
	quickCheck = 700 * time.Millisecond
	// patientCheck is the longer wait that replaces quickCheck in commands that abort when
	// they find a problem. It is also the timeout that applies if none of the URLs
	// responds.
	patientCheck = 2 * remote.DialTimeout
	// slowFactor allows for distant or busy clusters. The wait for the remaining URLs is
	// extended to the fastest response time multiplied by this factor, but never beyond
	// patientCheck.
	slowFactor = 4
)

// checkURLs returns an error for each --admin URL that does not respond.
func checkURLs(ctx context.Context, r *remote.Access, wait time.Duration) (map[string]error, error) {
	silent := make(map[string]error)
	if len(r.Addresses()) == 1 {
		return silent, nil // if the only URL is down, fetchClusterReport reports the failure
	}
	transport, err := r.Transport()
	if err != nil {
		return nil, command.Usage(err)
	}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began := time.Now()
	limit := time.AfterFunc(patientCheck, func() { cancel(fmt.Errorf("no response within %v", time.Since(began).Round(100*time.Millisecond))) })
	defer limit.Stop()
	shorten := sync.OnceFunc(func() {
		took := time.Since(began)
		limit.Reset(min(patientCheck, max(wait, slowFactor*took)) - took)
	})
	var mu sync.Mutex // guards silent
	var checks sync.WaitGroup
	for _, at := range r.Addresses() {
		checks.Go(func() {
			err := checkURL(ctx, transport, at)
			if err == nil {
				shorten()
				return
			}
			mu.Lock()
			defer mu.Unlock()
			silent[at] = err
		})
	}
	checks.Wait()
	return silent, nil
}

// checkURL returns nil if the URL responds, regardless of the HTTP status. Its errors do
// not include the URL.
func checkURL(ctx context.Context, transport http.RoundTripper, at string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(at, "/")+"/livez", nil)
	var withURL *url.Error
	if errors.As(err, &withURL) {
		return withURL.Err
	} else if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
