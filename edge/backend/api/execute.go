package api

import (
	"context"
	"errors"
	"fmt"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// Writer stores the publication or the update of a Command that has passed all checks. Its methods are
// those of Broker and States, but they may block.
type Writer interface {
	publisher
	updater
}

type publisher interface {
	Publish(tenant, key string, p *clientv1.Publication, done func(*clientv1.Position, error))
}

type updater interface {
	Update(tenant string, u *clientv1.Update, session, user string, cancelOnly bool, done func(*clientv1.Position, error))
}

// Command is a request from a source in this process that receives no response, such as the outbox.
type Command struct {
	Tenant string // the only tenant for which the request may act
	Method string
	Params []byte // the JSON body of the request
	Writer Writer
}

// Execute runs a command with the checks and limits of an API call, and returns nil if it has succeeded.
// The caller must limit the number of concurrent commands. The refusal of a suspended or removed
// tenant is marked as temporary.
func (s *Server) Execute(ctx context.Context, c Command) *clientv1.Error {
	request, known := s.requests[c.Method]
	if !known {
		return statusOf(newError(404, fmt.Sprintf("unknown method %q%s", names.Clip(c.Method), didYouMean(names.Clip(c.Method), Methods()))))
	}
	q := request.New().Interface()
	switch {
	case s.IsPaused():
		return statusOf(newError(503, "this node is being upgraded"))
	case c.Method == "batch":
		return statusOf(newError(400, "a batch is not supported here; add one command after another"))
	case c.Method == "broadcast":
		return statusOf(newError(400, `"channels" must be a list of channels that is not empty`))
	case scopeOf(q) == ScopeRead:
		return statusOf(newError(400, fmt.Sprintf("method %q only reads, and nobody would receive its response", c.Method)))
	}
	from := &caller{method: c.Method, plainJSON: true, key: &Key{Tenant: c.Tenant, Scopes: Scopes}, writer: c.Writer}
	_, err := s.executeJSON(withCaller(ctx, from), q, c.Params)
	failure := statusOf(err)
	if _, ok := errors.AsType[tenantError](err); ok {
		failure.Temporary = true
	}
	return failure
}

// IsPaused reports whether the server is paused for an in-place upgrade.
func (s *Server) IsPaused() bool { return s.pausing.Load() }

func (s *Server) publisherOf(ctx context.Context) publisher {
	if c, _ := ctx.Value(callerKey{}).(*caller); c != nil && c.writer != nil {
		return c.writer
	}
	return s.broker
}

func (s *Server) updaterOf(ctx context.Context) updater {
	if c, _ := ctx.Value(callerKey{}).(*caller); c != nil && c.writer != nil {
		return c.writer
	}
	return s.states
}
