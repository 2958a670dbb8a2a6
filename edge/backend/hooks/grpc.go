package hooks

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"connectrpc.com/connect"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// grpcCaller sends hook requests to the gRPC service hawser.app.v1.Hooks.
type grpcCaller struct {
	token     string
	connect   *connect.Client[appv1.ConnectHook, appv1.ConnectDecision]
	refresh   *connect.Client[appv1.RefreshHook, appv1.ConnectDecision]
	subscribe *connect.Client[appv1.SubscribeHook, appv1.SubscribeDecision]
	publish   *connect.Client[appv1.PublishHook, appv1.PublishDecision]
	probe     *connect.Client[appv1.SubscribeHook, appv1.SubscribeDecision]
	rpc       *connect.Client[appv1.RpcHook, appv1.RpcAnswer]
	message   *connect.Client[appv1.MessageHook, appv1.MessageAnswer]
}

func newGRPCCaller(client observedClient, base, token string) *grpcCaller {
	const service = "/hawser.app.v1.Hooks/"
	options := []connect.ClientOption{connect.WithGRPC(), connect.WithReadMaxBytes(maxResponseBytes)}
	return &grpcCaller{token,
		connect.NewClient[appv1.ConnectHook, appv1.ConnectDecision](client, base+service+"Connect", options...),
		connect.NewClient[appv1.RefreshHook, appv1.ConnectDecision](client, base+service+"Refresh", options...),
		connect.NewClient[appv1.SubscribeHook, appv1.SubscribeDecision](client, base+service+"Subscribe", options...),
		connect.NewClient[appv1.PublishHook, appv1.PublishDecision](client, base+service+"Publish", options...),
		connect.NewClient[appv1.SubscribeHook, appv1.SubscribeDecision](client, base+service+"Ping", options...),
		connect.NewClient[appv1.RpcHook, appv1.RpcAnswer](client, base+service+"Rpc", options...),
		connect.NewClient[appv1.MessageHook, appv1.MessageAnswer](client, base+service+"Message", options...),
	}
}

// call implements caller.
func (g *grpcCaller) call(ctx context.Context, r *request) result {
	switch message := r.message.(type) {
	case *appv1.ConnectHook:
		return callGRPC(ctx, g.connect, g.token, r, message)
	case *appv1.RefreshHook:
		return callGRPC(ctx, g.refresh, g.token, r, message)
	case *appv1.SubscribeHook:
		if r.hook == probeHook {
			return callGRPC(ctx, g.probe, g.token, r, message)
		}
		return callGRPC(ctx, g.subscribe, g.token, r, message)
	case *appv1.PublishHook:
		return callGRPC(ctx, g.publish, g.token, r, message)
	case *appv1.MessageHook:
		return callGRPC(ctx, g.message, g.token, r, message)
	case *appv1.RpcHook:
		return callGRPC(ctx, g.rpc, g.token, r, message)
	}
	panic(fmt.Sprintf("hooks: unknown request type %T", r.message))
}

func callGRPC[M, D any](ctx context.Context, c *connect.Client[M, D], token string, r *request, message *M) result {
	x, call := &r.exchange, connect.NewRequest(message)
	setHeaders(ctx, call.Header(), r, token)
	response, err := c.CallUnary(x.observe(ctx), call)
	if err == nil {
		return result{decision: any(response.Msg).(decision)}
	}
	// Package connect also reports HTTP 429 and transport errors as UNAVAILABLE, so trust a
	// gRPC status code only if the server actually sent that code.
	status, _ := errors.AsType[*connect.Error](err)
	switch httpStatus := int(x.status.Load()); {
	case isUnavailable(httpStatus):
		return result{failure: newFailure(Unavailable, "HTTP status %d %s", httpStatus, http.StatusText(httpStatus))}
	case status == nil || !connect.IsWireError(err) || ctx.Err() != nil && status.Code() == connect.CodeDeadlineExceeded:
		return result{failure: x.classify(ctx, err)}
	case denialCodes[status.Code()] != 0:
		return result{decision: denyWithStatus(r.hook, &clientv1.Error{Message: status.Message()}, denialCodes[status.Code()])}
	}
	reason := Invalid
	if status.Code() == connect.CodeUnavailable {
		reason = Unavailable
	}
	return result{failure: newFailure(reason, "gRPC status %s: %q", strings.ToUpper(status.Code().String()), names.Clip(status.Message()))}
}

// denialCodes maps the gRPC codes that indicate a denial to the corresponding error codes
// of the client protocol.
var denialCodes = map[connect.Code]int{
	connect.CodeInvalidArgument: 400, connect.CodeOutOfRange: 400, connect.CodeUnauthenticated: 401, connect.CodePermissionDenied: 403,
	connect.CodeNotFound: 404, connect.CodeAlreadyExists: 409, connect.CodeFailedPrecondition: 409, connect.CodeResourceExhausted: 429,
}
