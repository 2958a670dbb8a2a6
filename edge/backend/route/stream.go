package route

import (
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"hawser/actors/ports"
	"hawser/proto/support/backoff"
	"hawser/proto/support/status"
)

// pollBackoff is the interval at which a streaming RPC polls until there is room in the client's outbox.
var pollBackoff = backoff.Policy{First: 2 * time.Millisecond, Max: 100 * time.Millisecond}

// forwardStream forwards the messages of a streaming RPC to the client. Before sending each
// message, it waits until the client can accept the message. It returns the response's
// headers and trailers.
func (c *call) forwardStream(
	procedure *client,
	request *connect.Request[raw],
	decode func([]byte) ([]byte, error),
) ([]http.Header, error) {
	c.streaming.Store(true)
	if err := c.route.limiter.checkStream(c.caller()); err != nil {
		return nil, err
	}
	p := &pacer{call: c}
	stream, err := procedure.CallServerStream(context.WithValue(c.streamCtx, pacerKey{}, p), request)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	started := false
	for p.atMessage = true; stream.Receive(); p.atMessage = true {
		data, err := decode(stream.Msg().bytes)
		if err != nil {
			return nil, status.Permanent(status.Internal, err.Error())
		}
		if err := c.awaitRoom(len(data)); err != nil {
			return nil, err
		}
		c.credit.Add(-1)
		started = true
		c.Respond(ports.Response{Data: data, More: true})
	}
	if err := stream.Err(); err != nil {
		if started && failureOf(err) == errUnavailable {
			return nil, errStreamBroken
		}
		return nil, err
	}
	return []http.Header{stream.ResponseHeader(), stream.ResponseTrailer()}, nil
}

// awaitRoom waits until the client has granted credit for another message and the client's
// outbox has room for that message.
func (c *call) awaitRoom(bytes int) error {
	for pause := pollBackoff.First; c.streamCtx.Err() == nil; pause = pollBackoff.Next(pause) {
		var again <-chan time.Time // nil while waiting for credit
		if c.credit.Load() > 0 {
			if c.HasRoom(bytes) {
				return nil
			}
			again = time.After(pause)
		}
		select {
		case <-c.streamCtx.Done():
		case <-c.creditCh:
		case <-again:
		}
	}
	return c.streamCtx.Err()
}

// prefixBytes is the size of the flag and length prefix of a gRPC message.
const prefixBytes = 5

// pacerKey is the context key for the pacer of a streaming RPC. backend.Do uses the key to
// find the pacer.
type pacerKey struct{}

// pacer wraps the response body of a streaming RPC. After reading the length prefix of a
// message, it waits until the client can accept that message. A stalled stream therefore
// buffers at most one HTTP/2 window instead of a whole message. The end of the stream is
// delivered even if the client has run out of flow-control credit.
type pacer struct {
	io.ReadCloser
	call      *call
	atMessage bool // whether the next Read starts at a message boundary
}

// Read implements io.Reader.
func (p *pacer) Read(b []byte) (int, error) {
	n, err := p.ReadCloser.Read(b)
	if n == 0 || !p.atMessage {
		return n, err
	}
	p.atMessage = false
	size := maxResponseBytes // assume the maximum size if the length prefix is incomplete
	if n >= prefixBytes {
		size = int(min(binary.BigEndian.Uint32(b[1:]), maxResponseBytes))
	}
	if err := p.call.awaitRoom(size); err != nil {
		return 0, err
	}
	return n, err
}
