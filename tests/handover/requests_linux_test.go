//go:build slow

package handover

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// apiKey is the key of both the application API and the Centrifugo API.
const apiKey = "a-key-of-the-tests-with-32-bytes-or-more"

// newPoster returns a function that calls an HTTP API once, over connections that it keeps open.
func newPoster(t *testing.T, http2 bool, url, body string) func(context.Context) error {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	t.Cleanup(transport.CloseIdleConnections)
	return func(ctx context.Context) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header = http.Header{
			"Authorization": {"Bearer " + apiKey},
			"X-Api-Key":     {apiKey},
			"Content-Type":  {"application/json"},
		}
		response, err := transport.RoundTrip(r)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK || strings.Contains(string(text), `"error"`) {
			return fmt.Errorf("status %d: %s", response.StatusCode, text)
		}
		return err
	}
}

// requestsTo returns requests of backends and of an SDK to a node, by name.
func requestsTo(t *testing.T, n *harness.Node) map[string]func(context.Context) error {
	c := harness.DialSDK(t, n.Process, client.Config{CommandTimeout: testkit.Patience})
	app := fmt.Sprint("http://", n.Log.Find("application API listening")["app"], "/v1/")
	return map[string]func(context.Context) error{
		"HTTP/1.1": newPoster(t, false, app+"publish", `{"channel":"room.calls","data":1}`),
		"HTTP/2":   newPoster(t, true, app+"publish", `{"channel":"fire.calls","data":1}`),
		"session change": newPoster(t, true, app+"subscribe",
			fmt.Sprintf(`{"session":%q,"channels":["fire.other"]}`, c.Session().ID)),
		"client port":     newPoster(t, false, "http://"+n.Edge+"/api/publish", `{"channel":"room.calls","data":1}`),
		"SDK publication": func(ctx context.Context) error { return c.Publish(ctx, "room.calls", []byte("1")) },
		"SDK update": func(ctx context.Context) error {
			_, err := c.Update(ctx, "board.calls", client.Set("key", []byte("1")))
			return err
		},
	}
}

// checkRequests upgrades a node while it and the last node receive requests, none of which may fail.
func (s *site) checkRequests(t *testing.T, n *harness.Node) {
	requests := requestsTo(t, n)
	requests["publication on the last node"] = requestsTo(t, s.Nodes[len(s.Nodes)-1])["HTTP/1.1"]
	ctx, stop := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	defer calling.Wait()
	defer stop()
	var counts []*atomic.Int64
	for name, request := range requests {
		count := new(atomic.Int64)
		counts = append(counts, count)
		calling.Go(func() {
			for ticks.Sleep(ctx, 25*time.Millisecond) {
				if err := request(ctx); err != nil && ctx.Err() == nil {
					t.Errorf("%s, while %s was upgraded: %v", name, n.ID, err)
				}
				count.Add(1)
			}
		})
	}
	awaitRequests := func() {
		for _, count := range counts {
			before := count.Load()
			testkit.Eventually(t, "another request has completed", func() bool { return count.Load() > before+1 })
		}
	}
	awaitRequests()
	s.upgrade(n)
	awaitRequests()
}

// TestRequestsSurvive is not parallel, for the same reason as TestBatch.
func TestRequestsSurvive(t *testing.T) {
	t.Run("single node", func(t *testing.T) {
		s := startSite(t, 1, "file")
		s.checkRequests(t, s.Nodes[0])
	})
	t.Run("cluster", func(t *testing.T) {
		s := startCoreSite(t, 1)
		for _, n := range s.Nodes {
			s.checkRequests(t, n)
		}
	})
}
