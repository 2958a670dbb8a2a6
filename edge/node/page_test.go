package node

import (
	"net/http"
	"strconv"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/config"
)

// TestPagesOfANode tests history pages end to end in one process, using embedded NATS, the
// fabric, the actors, the transport and the SDK. In both encodings, a page must be the same
// whether it comes from memory or from JetStream.
func TestPagesOfANode(t *testing.T) {
	n := startNode(t, func(c *config.Config) {
		c.Channels = []config.ChannelRule{{Pattern: ">", Subscribe: config.Allow, Publish: config.Allow, PublishTo: config.ToChannel, Class: config.History}}
		c.Edge.RateMessages = 0
	})
	const publications = 30
	publisher := connect(t, client.Config{URL: n.Addrs().WebSocket("demo")})
	for i := range publications {
		if err := publisher.Publish(t.Context(), "news", []byte(strconv.Itoa(i))); err != nil {
			t.Fatalf("publish %d: %v", i, err)
		}
	}
	for _, p := range []client.Protocol{client.Proto, client.JSON} {
		c := connect(t, client.Config{URL: n.Addrs().WebSocket("demo"), Protocol: p})
		got := 0
		for page, err := range c.Pages(t.Context(), "news", client.HistoryQuery{Limit: 7}) {
			if err != nil || page.Gap || len(page.Publications) > 7 {
				t.Fatalf("%s: page of %d, gap %v, %v", p, len(page.Publications), page.Gap, err)
			}
			for _, publication := range page.Publications {
				if string(publication.Data) != strconv.Itoa(got) {
					t.Fatalf("%s: publication %d is %s", p, got, publication.Data)
				}
				got++
			}
		}
		if got != publications {
			t.Errorf("%s: got %d publications, want %d", p, got, publications)
		}
		newest, err := c.History(t.Context(), "news", client.HistoryQuery{Newest: true, Limit: 2})
		if err != nil || len(newest.Publications) != 2 || string(newest.Publications[1].Data) != strconv.Itoa(publications-1) {
			t.Errorf("%s: newest: got %v, %v", p, newest, err)
		}
	}
}

// TestSDKWithoutDemo verifies that a node serves the JavaScript SDK, which the README
// imports, even when the demo page is disabled.
func TestSDKWithoutDemo(t *testing.T) {
	n := startNode(t, func(c *config.Config) { c.Edge.Demo = false })
	for path, want := range map[string]int{"/hawser.js": http.StatusOK, "/hawser.tgz": http.StatusOK, "/": http.StatusNotFound} {
		resp, err := http.Get("http://" + n.Addrs().Edge + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("GET %s: got %s, want %d", path, resp.Status, want)
		}
	}
}
