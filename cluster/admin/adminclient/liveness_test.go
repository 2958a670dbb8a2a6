package adminclient_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/tests/testkit"
)

// fakeNodes simulates hosts in memory, so that tests can use virtual time. The name of a
// host selects its behavior.
type fakeNodes struct {
	mu       sync.Mutex
	requests []string // "host method path", excluding liveness checks
	frozen   bool     // the host named "freezes" hangs after it starts a stream
}

func (f *fakeNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	host, isCheck := r.URL.Hostname(), r.URL.Path == "/livez"
	f.mu.Lock()
	frozen := f.frozen && host == "freezes"
	f.frozen = f.frozen || host == "freezes" && !isCheck
	if !isCheck {
		f.requests = append(f.requests, host+" "+r.Method+" "+r.URL.Path)
	}
	f.mu.Unlock()
	var delay time.Duration
	switch {
	case host == "dead":
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	case strings.HasPrefix(host, "hung") || frozen:
		delay = time.Hour
	case host == "slow-read" && !isCheck:
		delay = 10 * time.Second
	case strings.HasPrefix(host, "distant"):
		delay = time.Second
	}
	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-time.After(delay):
	}
	body := io.NopCloser(strings.NewReader("{}"))
	if r.URL.Path == "/v1/cluster" {
		leader := "n1"
		if strings.HasPrefix(host, "cut-off") {
			leader = ""
		}
		body = io.NopCloser(strings.NewReader(fmt.Sprintf(`{"leader":%q,"source":{"node":%q}}`, leader, host)))
	}
	if r.Header.Get("Accept") == "text/event-stream" {
		body = io.NopCloser(io.MultiReader(strings.NewReader("data: {}\n\n"), blockedReader{r.Context()}))
	}
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

type blockedReader struct{ ctx context.Context }

func (b blockedReader) Read([]byte) (int, error) {
	<-b.ctx.Done()
	return 0, b.ctx.Err()
}

func newFakeClient(t *testing.T, hosts ...string) (*adminclient.Client, *fakeNodes) {
	t.Helper()
	nodes := new(fakeNodes)
	var urls []string
	for _, host := range hosts {
		urls = append(urls, "http://"+host)
	}
	c, err := adminclient.New(adminclient.Config{URLs: urls, HTTP: &http.Client{Transport: nodes}})
	if err != nil {
		t.Fatal(err)
	}
	return c, nodes
}

var errEnough = errors.New("enough")

func TestHungNodesCostLessThanASecond(t *testing.T) {
	calls := map[string]func(context.Context, *adminclient.Client) error{
		"read":   func(ctx context.Context, c *adminclient.Client) error { _, err := c.Nodes(ctx); return err },
		"change": func(ctx context.Context, c *adminclient.Client) error { _, err := c.Freeze(ctx, ""); return err },
		"restore": func(ctx context.Context, c *adminclient.Client) error {
			_, err := c.Restore(ctx, new(bytes.Buffer))
			return err
		},
		"stream": func(ctx context.Context, c *adminclient.Client) error {
			return c.Events(ctx, "", func(api.Event) error { return errEnough })
		},
	}
	for _, hosts := range [][]string{{"hung", "ok"}, {"hung1", "hung2", "ok"}, {"hung", "dead", "ok"}, {"dead", "hung", "ok"}} {
		for name, call := range calls {
			t.Run(fmt.Sprint(name, hosts), func(t *testing.T) {
				testkit.Bubble(t, func(t *testing.T) {
					c, nodes := newFakeClient(t, hosts...)
					for _, limit := range []time.Duration{700 * time.Millisecond, 0} { // the second call starts at the healthy node
						began := time.Now()
						if err := call(t.Context(), c); err != nil && !errors.Is(err, errEnough) {
							t.Fatal(err)
						}
						if took := time.Since(began); took > limit {
							t.Errorf("took %v, want at most %v", took, limit)
						}
					}
					for _, r := range nodes.requests {
						if !strings.HasPrefix(r, "ok ") && !strings.Contains(r, " GET ") {
							t.Errorf("a change was sent to a node that did not respond: %s", r)
						}
					}
				})
			})
		}
	}
}

func TestSlowResponsesAreNotAbandoned(t *testing.T) {
	for _, hosts := range [][]string{{"slow-read", "ok"}, {"distant1", "distant2"}} {
		testkit.Bubble(t, func(t *testing.T) {
			c, nodes := newFakeClient(t, hosts...)
			must[api.Nodes](t)(c.Nodes(t.Context()))
			if want := []string{hosts[0] + " GET /v1/nodes"}; !slices.Equal(nodes.requests, want) {
				t.Errorf("got %q, want %q", nodes.requests, want)
			}
		})
	}
}

func TestStreamEndsWhenItsNodeHangs(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, nodes := newFakeClient(t, "freezes", "ok")
		if err := c.Events(t.Context(), "", func(api.Event) error { return nil }); !errors.Is(err, adminclient.ErrUnresponsive) {
			t.Fatalf("got %v, want ErrUnresponsive", err)
		}
		_ = c.Events(t.Context(), "", func(api.Event) error { return errEnough })
		if want := []string{"freezes GET /v1/events", "ok GET /v1/events"}; !slices.Equal(nodes.requests, want) {
			t.Errorf("got %q, want %q", nodes.requests, want)
		}
	})
}
