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

// Ask sends a request over the NATS connection of the node. It calls done once. The error is an
// actors.StatusError if the service responded with the header Nats-Service-Error-Code or
// Nats-Service-Error, and a *Failure if no service responded.
type Ask func(subject, trace string, data []byte, done func([]byte, error))

// natsCaller sends the JSON of HTTP hooks to SUBJECT.connect, SUBJECT.subscribe and so on.
type natsCaller struct {
	ask     Ask
	subject string
}

// call implements caller.
func (n *natsCaller) call(ctx context.Context, r *request) result {
	if r.hook == probeHook { // a service that is running may ignore an unknown subject
		return result{failure: fail(Busy, "a service on NATS cannot be probed")}
	}
	type reply struct {
		body []byte
		err  error
	}
	replies := make(chan reply, 1)
	r.exchange.sent.Store(true)
	n.ask(n.subject+"."+r.hook, trace.CarrierOf(ctx), codec.AppendMessage(nil, r.message), func(body []byte, err error) { replies <- reply{body, err} })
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
	if code/100 == 4 || code >= 1000 { // codes from 1000 on belong to the application
		return result{decision: refuseWithStatus(hook, &clientv1.Error{Message: message, Temporary: temporary}, int(code))}
	}
	reason := Invalid
	if isUnavailable(int(code)) {
		reason = Unavailable
	}
	return result{failure: fail(reason, "NATS service error %d: %q", code, names.Clip(message))}
}
