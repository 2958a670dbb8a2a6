package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
)

// Login describes the RPC that authenticates a connection. It is used with a route that
// sets "authenticates: true".
type Login struct {
	// Method is the name of the RPC method, such as "auth.login".
	Method string
	// Data returns the request payload. It is called for each connection, with a context
	// that is canceled when the attempt ends. If it returns an error other than
	// ErrUnauthorized, the client retries with backoff. If Data is nil, the payload is
	// empty.
	Data func(ctx context.Context) ([]byte, error)
}

// logIn sends the Config.Login RPC on a newly connected socket, and adds the user to the answer.
// If it returns an error, the socket's goroutines have exited.
func (c *Client) logIn(ctx context.Context, s *socket, answer *clientv1.Connected) *DisconnectError {
	login := c.cfg.Login
	if login == nil {
		return nil
	}
	rpc := &clientv1.Rpc{Method: login.Method}
	var err error
	if login.Data != nil {
		rpc.Data, err = login.Data(ctx)
	}
	if err != nil {
		s.closeNow()
		s.wait()
		return tokenFailure(fmt.Errorf("login data: %w", err))
	}
	c.setStep("while waiting for the login RPC %s", login.Method)
	m, err := s.call(ctx, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Rpc{Rpc: rpc}})
	if err == nil && ctx.Err() == nil {
		answer.User = cmp.Or(m.GetRpc().GetUser(), answer.User)
		return nil
	}
	s.closeNow()
	s.wait()
	var refused *Error
	if errors.As(err, &refused) {
		if refused.Temporary {
			return newDisconnectError(cause.Overload, "", refused)
		}
		return newDisconnectError(cause.BadToken, "", refused)
	}
	d := *c.connectFailure(ctx, s, err)
	d.unanswered = s.disconnect == nil // the node may still accept the login
	return &d
}
