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
	"hawser/proto/support/status"
	"hawser/proto/support/wakeup"
)

// errEnded is the cancellation cause of a call that the client has ended.
var errEnded = errors.New("the client ended the call")

// call is an RPC in progress.
type call struct {
	// Immutable after newCall.
	ports.Call
	route     *entry
	began     time.Time
	ctx       context.Context // canceled when the connection or the Table closes, or the client ends the call
	cancel    context.CancelCauseFunc
	streamCtx context.Context // for streaming methods; also canceled by Table.EndStreams
	endStream context.CancelCauseFunc
	creditCh  chan struct{} // capacity 1, never closed; signals that the client has granted more credit

	streaming atomic.Bool  // whether the method streams its responses
	credit    atomic.Int64 // number of additional response messages that the client will accept
}

func newCall(ctx context.Context, c ports.Call, e *entry) *call {
	running := &call{Call: c, route: e, began: time.Now(), creditCh: make(chan struct{}, 1)}
	running.credit.Store(int64(c.Stream))
	running.ctx, running.cancel = context.WithCancelCause(ctx)
	running.streamCtx, running.endStream = context.WithCancelCause(running.ctx)
	return running
}

func (c *call) caller() Caller { return Caller{c.Tenant, c.User, c.Session} }

// applyFlowControl applies a client's stream command, which either grants credit for more
// messages or ends the call.
func (c *call) applyFlowControl(messages int, end bool) {
	if end {
		c.cancel(errEnded)
		return
	}
	c.credit.Add(int64(messages))
	wakeup.Send(c.creditCh)
}

// run calls the gRPC service and returns the final response. For a streaming RPC, run sends
// all earlier messages directly to the client.
func (c *call) run() ports.Response {
	data, metadata, err := c.invoke()
	interrupted := context.Cause(c.ctx)
	if c.streaming.Load() {
		interrupted = context.Cause(c.streamCtx)
	}
	switch {
	case interrupted == errEnded:
		return ports.Response{}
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
	var wrong dataError
	if errors.As(err, &wrong) || errors.Is(err, errNoMethod) { // the service may have a newer schema
		s, method, message, packed, err = c.prepare(ctx, s)
	}
	switch {
	case errors.As(err, &wrong):
		return nil, nil, status.Permanent(status.BadRequest, wrong.Error())
	case errors.Is(err, errNoMethod):
		return nil, nil, status.Permanent(status.NotFound, err.Error())
	case err != nil:
		return nil, nil, orTimeout(ctx, err)
	case method.IsStreamingClient():
		return nil, nil, status.Permanent(status.BadRequest, "client-streaming methods are not supported")
	case method.IsStreamingServer() && c.Stream == 0:
		return nil, nil, status.Permanent(status.BadRequest, "this is a server-streaming method; call it as a stream")
	}
	procedure := c.route.backend.client(fmt.Sprintf("/%s/%s", method.Parent().FullName(), method.Name()))
	request := connect.NewRequest(&raw{message})
	c.setMetadata(request.Header())
	if method.IsStreamingServer() {
		metadata, err = c.forwardStream(procedure, request, func(message []byte) ([]byte, error) {
			return s.decode(message, method, packed)
		})
		return nil, metadata, err
	}
	response, err := procedure.CallUnary(ctx, request)
	if err != nil {
		return nil, nil, orTimeout(ctx, err)
	}
	if data, err = s.decode(response.Msg.bytes, method, packed); err != nil {
		return nil, nil, status.Permanent(status.Internal, err.Error())
	}
	return data, []http.Header{response.Header(), response.Trailer()}, nil
}

// orTimeout returns errTimeout if ctx expired before the service reported an error.
// Otherwise it returns err.
func orTimeout(ctx context.Context, err error) error {
	if ctx.Err() == context.DeadlineExceeded && !connect.IsWireError(err) {
		return errTimeout
	}
	return err
}

// prepare finds the method and encodes its request.
func (c *call) prepare(
	ctx context.Context,
	outdated *schema,
) (s *schema, method protoreflect.MethodDescriptor, message []byte, packed bool, err error) {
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
