package route

import (
	"errors"
	"net/http"
	"slices"

	"hawser/actors"
	"hawser/actors/ports"
	"hawser/proto/cause"
)

var errAuthenticating = failure{401, "the connection is being authenticated: wait for the response", true}

// Authenticates implements actors.Router.
func (t *Table) Authenticates() bool { return t.authenticates.Load() }

// authorize reports whether a connection may call a route; e is nil for a method without a
// route. It requires that t.mu is held.
func (t *Table) authorize(c ports.Call, e *entry) error {
	switch {
	case slices.ContainsFunc(t.calls[c.Conn], func(c *call) bool { return c.route.Authenticates }):
		return errAuthenticating
	case e != nil && e.Authenticates:
		return nil
	case c.Unauthenticated, c.User == "" && t.Authenticates() && !t.accepted[c.Conn]: // the latter connected before a reload
		return actors.ErrUnauthenticated
	}
	return nil
}

// succeed returns the last response of a call that succeeded.
func (c *call) succeed(data []byte, metadata []http.Header) ports.Answer {
	if !c.route.Authenticates {
		return ports.Answer{Data: data}
	}
	user, err := readUser(metadata)
	if err != nil {
		return c.fail(err)
	}
	return ports.Answer{Data: data, Authenticated: true, User: user}
}

// fail returns the last response of a call that failed. If the route authenticates, the
// response closes the connection.
func (c *call) fail(err error) ports.Answer {
	answer := ports.Answer{Err: err}
	if !c.route.Authenticates {
		return answer
	}
	answer.Close = cause.Overload // the credentials may be valid
	if status, ok := errors.AsType[ports.StatusError](err); ok && err != errNoSchema {
		if _, _, temporary := status.Status(); !temporary {
			answer.Close = cause.BadToken
		}
	}
	return answer
}
