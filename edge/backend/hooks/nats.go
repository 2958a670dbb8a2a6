package hooks

import (
	"context"
	"errors"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/trace"
)

// NATSRequestFunc sends a request over the node's NATS connection and calls done exactly
// once. If the service responded with a Nats-Service-Error-Code or Nats-Service-Error
// header, the error is a ports.StatusError. If no service responded, the error is a
// *Failure.
type NATSRequestFunc func(subject, trace string, data []byte, done func([]byte, error))

// natsCaller sends hook requests to SUBJECT.connect, SUBJECT.subscribe and so on. The JSON
// body is the same as for HTTP.
type natsCaller struct {
	request NATSRequestFunc
	subject string
}

// call implements caller.
func (n *natsCaller) call(ctx context.Context, r *request) result {
	if r.hook == probeHook { // even a healthy service may ignore an unknown subject
		return result{failure: newFailure(Busy, "health probes are not supported for hooks that use NATS")}
	}
	type reply struct {
		body []byte
		err  error
	}
	replies := make(chan reply, 1)
	r.exchange.sent.Store(true)
	n.request(n.subject+"."+r.hook, trace.CarrierOf(ctx), codec.AppendMessage(nil, r.message), func(body []byte, err error) { replies <- reply{body, err} })
	select {
	case reply := <-replies:
		return readReply(r.hook, reply.body, reply.err)
	case <-ctx.Done():
		return result{failure: &Failure{Timeout, ctx.Err()}}
	}
}

func readReply(hook string, body []byte, err error) result {
	if err == nil {
		return readSuccess(hook, trimBody(body))
	}
	if failure, ok := errors.AsType[*Failure](err); ok {
		return result{failure: failure}
	}
	status, ok := errors.AsType[ports.StatusError](err)
	if !ok {
		return result{failure: &Failure{Invalid, err}}
	}
	code, message, temporary := status.Status()
	if code/100 == 4 || code >= 1000 { // codes of 1000 and above are application-defined
		return result{decision: denyWithStatus(hook, &clientv1.Error{Message: message, Temporary: temporary}, int(code))}
	}
	reason := Invalid
	if isUnavailable(int(code)) {
		reason = Unavailable
	}
	return result{failure: newFailure(reason, "NATS service error %d: %q", code, names.Clip(message))}
}
