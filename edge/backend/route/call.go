package route

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"

	"hawser/actors/ports"
)

// errEnded is the cause of a call that its client has ended.
var errEnded = errors.New("the client ended the call")

// call is an rpc in progress.
type call struct {
	// Immutable after newCall.
	ports.Call
	route     *entry
	began     time.Time
	ctx       context.Context // ends with the connection or the Table, or if the client ends the call
	cancel    context.CancelCauseFunc
	streamCtx context.Context // of a streaming method; also ends with Table.EndStreams
	endStream context.CancelCauseFunc
	creditCh  chan struct{} // capacity 1, never closed; signals that credit has grown

	streaming atomic.Bool  // the method streams its responses
	credit    atomic.Int64 // how many more messages the client allows
}

func newCall(ctx context.Context, c ports.Call, e *entry) *call {
	running := &call{Call: c, route: e, began: time.Now(), creditCh: make(chan struct{}, 1)}
	running.credit.Store(int64(c.Stream))
	running.ctx, running.cancel = context.WithCancelCause(ctx)
	running.streamCtx, running.endStream = context.WithCancelCause(running.ctx)
	return running
}

func (c *call) caller() Caller { return Caller{c.Tenant, c.User, c.Session} }

// steer applies the client's stream command.
func (c *call) steer(messages int, end bool) {
	if end {
		c.cancel(errEnded)
		return
	}
	c.credit.Add(int64(messages))
	select {
	case c.creditCh <- struct{}{}:
	default:
	}
}

// run calls a gRPC service. It sends the messages of a stream itself, and returns the last
// response.
func (c *call) run() ports.Answer {
	data, metadata, err := c.invoke()
	interrupted := context.Cause(c.ctx)
	if c.streaming.Load() {
		interrupted = context.Cause(c.streamCtx)
	}
	switch {
	case interrupted == errEnded:
		return ports.Answer{}
	case err != nil && interrupted != nil:
		return c.fail(failureOf(interrupted))
	case err != nil:
		return c.fail(failureOf(err))
	}
	return c.succeed(data, metadata)
}

func (c *call) invoke() (data []byte, metadata []http.Header, err error) {
	ctx, cancel := context.WithTimeout(c.ctx, c.route.Timeout)
	defer cancel()
	s, method, message, packed, err := c.prepare(ctx, nil)
	var wrong errData
	if errors.As(err, &wrong) || errors.Is(err, errNoMethod) { // the service may have a newer schema
		s, method, message, packed, err = c.prepare(ctx, s)
	}
	switch {
	case errors.As(err, &wrong):
		return nil, nil, failure{400, wrong.Error(), false}
	case errors.Is(err, errNoMethod):
		return nil, nil, failure{404, err.Error(), false}
	case err != nil:
		return nil, nil, orTimeout(ctx, err)
	case method.IsStreamingClient():
		return nil, nil, failure{400, "the method takes a stream of messages, which clients cannot send", false}
	case method.IsStreamingServer() && c.Stream == 0:
		return nil, nil, failure{400, "the method answers with a stream: call it as one", false}
	}
	procedure := c.route.backend.client(fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name()))
	request := connect.NewRequest(&raw{message})
	c.setMetadata(request.Header())
	if method.IsStreamingServer() {
		metadata, err = c.forwardStream(procedure, request, func(message []byte) ([]byte, error) { return s.decode(message, method, packed) })
		return nil, metadata, err
	}
	response, err := procedure.CallUnary(ctx, request)
	if err != nil {
		return nil, nil, orTimeout(ctx, err)
	}
	if data, err = s.decode(response.Msg.bytes, method, packed); err != nil {
		return nil, nil, failure{500, err.Error(), false}
	}
	return data, []http.Header{response.Header(), response.Trailer()}, nil
}

// orTimeout returns errLate if ctx expired before the service reported an error, and err
// otherwise.
func orTimeout(ctx context.Context, err error) error {
	if ctx.Err() == context.DeadlineExceeded && !connect.IsWireError(err) {
		return errLate
	}
	return err
}

// prepare finds the method and encodes its request.
func (c *call) prepare(ctx context.Context, outdated *schema) (s *schema, method protoreflect.MethodDescriptor, message []byte, packed bool, err error) {
	e := c.route
	if s, err = e.backend.schema(ctx, e.service, outdated); err != nil {
		return nil, nil, nil, false, err
	}
	if method, err = s.method(e.service, e.methodName(c.Method)); err != nil {
		return s, nil, nil, false, err
	}
	message, packed, err = s.encode(c.Data, method)
	return s, method, message, packed, err
}
