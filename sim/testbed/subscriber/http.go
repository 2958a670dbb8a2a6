package subscriber

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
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
	stream := httpstream.Dial(httpstream.Config{
		Transport:       &http.Transport{DialContext: dial},
		MaxMessageBytes: frame.DefaultMaxMessageBytes,
	})
	queued := &queuedConn{Conn: stream, queue: make(chan []byte, 64)}
	var writing sync.WaitGroup
	writing.Go(queued.writeLoop)
	serveSocket(queued, p)
	close(queued.queue)
	stream.Close()
	writing.Wait()
}

// queuedConn lets a client write from its read loop. The HTTP fallback has no buffer, so both directions
// would otherwise block when the client writes while a message is waiting.
type queuedConn struct {
	net.Conn
	queue chan []byte // closed by serveHTTP
}

// Write implements net.Conn. It fails if the queue is full.
func (c *queuedConn) Write(p []byte) (int, error) {
	select {
	case c.queue <- bytes.Clone(p):
		return len(p), nil
	default:
		return 0, errors.New("too many commands are waiting")
	}
}

func (c *queuedConn) writeLoop() {
	for p := range c.queue {
		_, _ = c.Conn.Write(p) // a failure also ends the read loop
	}
}
