package route

import (
	"errors"
	"net/http"
	"slices"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/proto/cause"
	"hawser/proto/support/status"
)

var errAuthenticating = status.Temporary(status.Unauthorized, "authentication is in progress; wait for the response before making another call")

// Authenticates implements ports.Router.
func (t *Table) Authenticates() bool { return t.authenticates.Load() }

// authorize returns an error if the connection is not allowed to call the route e. If the
// method does not match a route, e is nil. The caller must hold t.mu.
func (t *Table) authorize(c ports.Call, e *entry) error {
	switch {
	case slices.ContainsFunc(t.calls[c.Conn], func(c *call) bool { return c.route.Authenticates }):
		return errAuthenticating
	case e != nil && e.Authenticates:
		return nil
	case c.Unauthenticated, c.User == "" && t.Authenticates() && !t.accepted[c.Conn]: // the second case is a client that connected before a reload enabled authentication
		return session.ErrUnauthenticated
	}
	return nil
}

// succeed returns the final response for a successful call.
func (c *call) succeed(data []byte, metadata []http.Header) ports.Response {
	if !c.route.Authenticates {
		return ports.Response{Data: data}
	}
	user, err := readUser(metadata)
	if err != nil {
		return c.fail(err)
	}
	return ports.Response{Data: data, Authenticated: true, User: user}
}

// fail returns the final response for a failed call. If the route authenticates
// connections, the response also closes the connection.
func (c *call) fail(err error) ports.Response {
	answer := ports.Response{Err: err}
	if !c.route.Authenticates {
		return answer
	}
	answer.Close = cause.Overload // a temporary failure does not imply that the credentials are invalid
	if e, ok := errors.AsType[ports.StatusError](err); ok && err != errNoSchema {
		if _, _, temporary := e.Status(); !temporary {
			answer.Close = cause.BadToken
		}
	}
	return answer
}
