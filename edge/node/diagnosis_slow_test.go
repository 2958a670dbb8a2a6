//go:build slow

package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"hawser/edge/node/config"
	"hawser/tests/testkit"
)

func TestRejectedClientsAreATrouble(t *testing.T) {
	n := startDev(t, func(c *config.Config) { c.Edge.Origins = []string{"https://app.example"} })
	testkit.Eventually(t, "the node reports the rejected origin", func() bool {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addrs().Edge+"/ws/demo", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{"Upgrade": {"websocket"}, "Connection": {"Upgrade"}, "Sec-Websocket-Version": {"13"},
			"Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="}, "Origin": {"https://other.example"}}
		if response, err := http.DefaultTransport.RoundTrip(r); err == nil {
			response.Body.Close()
		}
		got := fmt.Sprint(n.components.Heartbeat().Troubles)
		return strings.Contains(got, "edge.origins") && strings.Contains(got, "clients-are-turned-away")
	})
}
