package api

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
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
	Update(
		tenant string,
		u *clientv1.Update,
		session, user string,
		cancelOnly bool,
		done func(*clientv1.Position, error),
	)
}

// Command is a request from a source in this process that receives no response, such as the outbox.
type Command struct {
	Tenant  string // the only tenant for which the request may act
	Method  string
	Params  []byte // the JSON body of the request
	Writer  Writer
	Attempt Attempt
}

// refusalPatience is how long a subscribe command is retried if a session refuses it temporarily. It is
// short, because the user's later commands wait meanwhile.
const refusalPatience = 3 * time.Second

// Execute runs a command with the checks and limits of an API call. It returns the regions in which
// the command must be run again, and nil if it has succeeded in the others. The caller must limit the
// number of concurrent commands. The refusal of a suspended or removed tenant is marked as temporary.
func (s *Server) Execute(ctx context.Context, c Command) (unreached []string, failure *clientv1.Error) {
	q, err := s.newCommandRequest(c)
	if err != nil {
		return nil, statusOf(err)
	}
	from := &caller{method: c.Method, plainJSON: true, key: &Key{Tenant: c.Tenant, Scopes: Scopes}, writer: c.Writer}
	response, err := s.executeJSON(WithAttempt(withCaller(ctx, from), c.Attempt), q, c.Params)
	if err == nil {
		unreached, err = findOmissions(response, c.Attempt)
	}
	failure = statusOf(err)
	if _, ok := errors.AsType[tenantError](err); ok {
		failure.Temporary = true
	}
	return unreached, failure
}

// newCommandRequest returns an empty request for a command, or the reason why the command cannot run.
func (s *Server) newCommandRequest(c Command) (proto.Message, error) {
	request, known := s.requests[c.Method]
	if !known {
		return nil, newError(404,
			fmt.Sprintf("unknown method %q%s", names.Clip(c.Method), didYouMean(names.Clip(c.Method), Methods())))
	}
	q := request.New().Interface()
	switch region := c.Attempt.Region; {
	case s.IsPaused():
		return nil, newError(503, "this node is being upgraded")
	case c.Method == "batch":
		return nil, newError(400, "a batch is not supported here; add one command after another")
	case c.Method == "broadcast":
		return nil, newError(400, `"channels" must be a list of channels that is not empty`)
	case scopeOf(q) == ScopeRead:
		return nil, newError(400, fmt.Sprintf("method %q only reads, and nobody would receive its response", c.Method))
	case region != "" && !s.isLinked(region):
		return nil, newError(410,
			fmt.Sprintf("the command has not reached region %q, which is no longer linked", names.Clip(region)))
	}
	return q, nil
}

func (s *Server) isLinked(region string) bool {
	regions, hasRegions := s.cluster.(Regions)
	return hasRegions && regions.IsLinked(region)
}

// findOmissions examines a response for the parts of a command that have not taken effect.
func findOmissions(response proto.Message, attempt Attempt) (unreached []string, err error) {
	if r, ok := response.(interface{ GetUnreached() *appv1.Unreached }); ok {
		unreached = r.GetUnreached().GetRegions()
	}
	switch r := response.(type) {
	case *appv1.SendResponse:
		if len(unreached) > 0 { // a region that did not confirm the message may have delivered it
			return nil, newError(409, UnreachedError(unreached).Error())
		}
	case *appv1.SubscribeResponse:
		if len(r.GetRefusals()) > 0 {
			first, code := r.GetRefusals()[0], uint32(409)
			if first.GetError().GetTemporary() && time.Since(attempt.Cutoff) < refusalPatience {
				code = 503
			}
			err = newError(code, fmt.Sprintf("session %s was not subscribed to %q: %s",
				first.GetSession(), first.GetChannel(), first.GetError().GetMessage()))
		}
	}
	return unreached, err
}

// isCommand reports whether a request has come through Execute.
func isCommand(ctx context.Context) bool {
	c, _ := ctx.Value(callerKey{}).(*caller)
	return c != nil && c.writer != nil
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
