package api

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

func TestPause(t *testing.T) {
	forBothProtocols(t, Config{}, func(t *testing.T, s *appendServer) {
		request := func() {
			t.Helper()
			response, err := s.client.Get(strings.Replace(s.url, "append?", "openapi.json", 1))
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK || response.Close {
				t.Fatalf("got %v, status %d and Close %v; want a response on a connection that stays open", err, response.StatusCode, response.Close)
			}
		}
		u := s.start(toKeyA)
		u.write("one")
		s.holds("one", "streaming")
		request()

		ctx := testkit.Context(t)
		resume := s.Pause(ctx)
		if ctx.Err() != nil {
			t.Error("Pause has waited until its deadline")
		}
		u.wants(503, `"length":3`)
		testkit.Eventually(t, "all connections are closed", func() bool { _, all := s.conns.unused(); return all == 0 })
		resume()
		s.client.CloseIdleConnections() // the client may not have noticed yet
		request()
	})
}
