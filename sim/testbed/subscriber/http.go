package subscriber

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"

	"hawser/edge/client/httpstream"
	"hawser/edge/frame"
	"hawser/sim/testbed"
)

// pingOdds is the mean number of messages that an HTTP client receives between two commands.
const pingOdds = 10

// pingingProtocol keeps sending commands, because the HTTP fallback ends when a command fails.
type pingingProtocol struct{ plainProtocol }

func (p *pingingProtocol) handle(message []byte, send func([]byte)) bool {
	if rand.N(pingOdds) == 0 {
		send([]byte(`{"id":3,"ping":{}}`))
	}
	return p.plainProtocol.handle(message, send)
}

// serveHTTP opens an event stream on conn, and sends its commands through the load balancer.
func (c *Client) serveHTTP(conn net.Conn, p socketProtocol) {
	var opened atomic.Bool
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		if !opened.Swap(true) {
			return conn, nil
		}
		raw, err := c.Front.Dial(ctx, network, testbed.BalancerAddress)
		if err != nil {
			return nil, err
		}
		return c.secure(raw), nil
	}
	stream := httpstream.Dial(httpstream.Config{Transport: &http.Transport{DialContext: dial}, MaxMessageBytes: frame.DefaultMaxMessageBytes})
	defer stream.Close()
	serveSocket(stream, p)
}
