package route

import (
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"hawser/actors/ports"
)

// The initial and the maximum interval at which a stream checks whether the client's outbox has room.
const (
	firstPause = 2 * time.Millisecond
	maxPause   = 100 * time.Millisecond
)

// forwardStream passes the messages of a stream to the client, each when the client has room
// for it. It returns the metadata of the response.
func (c *call) forwardStream(procedure *client, request *connect.Request[raw], decode func([]byte) ([]byte, error)) ([]http.Header, error) {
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
			return nil, failure{500, err.Error(), false}
		}
		if err := c.awaitRoom(len(data)); err != nil {
			return nil, err
		}
		c.credit.Add(-1)
		started = true
		c.Answer(ports.Answer{Data: data, More: true})
	}
	if err := stream.Err(); err != nil {
		if started && failureOf(err) == errAway {
			return nil, errBroken
		}
		return nil, err
	}
	return []http.Header{stream.ResponseHeader(), stream.ResponseTrailer()}, nil
}

// awaitRoom returns when the client allows another message and has room for it.
func (c *call) awaitRoom(bytes int) error {
	for pause := firstPause; c.streamCtx.Err() == nil; pause = min(2*pause, maxPause) {
		var again <-chan time.Time // nil while only credit can help
		if c.credit.Load() > 0 {
			if c.Room(bytes) {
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

// prefixBytes is the size of the flag and the length before each gRPC message.
const prefixBytes = 5

// pacerKey is the context key by which backend.Do finds the pacer of a stream.
type pacerKey struct{}

// pacer is the response body of a stream. It waits for the client after the prefix of each
// message. A stalled stream therefore holds one HTTP/2 window and no whole message, and the
// end of the stream still reaches a client that has no credit left.
type pacer struct {
	io.ReadCloser
	call      *call
	atMessage bool // the next Read begins a message
}

// Read implements io.Reader.
func (p *pacer) Read(b []byte) (int, error) {
	n, err := p.ReadCloser.Read(b)
	if n == 0 || !p.atMessage {
		return n, err
	}
	p.atMessage = false
	size := maxAnswer // if the prefix is incomplete
	if n >= prefixBytes {
		size = int(min(binary.BigEndian.Uint32(b[1:]), maxAnswer))
	}
	if err := p.call.awaitRoom(size); err != nil {
		return 0, err
	}
	return n, err
}
