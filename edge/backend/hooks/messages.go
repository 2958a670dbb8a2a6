package hooks

import (
	"errors"

	"google.golang.org/protobuf/proto"

	"hawser/actors"
	"hawser/actors/ports"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// This file converts between client requests and the messages of hooks.proto. Package filter
// uses the same messages.

// LoginMessage returns the ConnectHook or RefreshHook for a login. The "headers" argument is
// Config.Headers.
func LoginMessage(l ports.LoginRequest, headers []string) proto.Message {
	token := l.Identity
	if l.Refresh {
		return &appv1.RefreshHook{Tenant: l.Tenant, User: token.User, Claims: token.Claims, AppClaims: token.Private}
	}
	m := &appv1.ConnectHook{
		Tenant:        l.Tenant,
		User:          token.User,
		Claims:        token.Claims,
		AppClaims:     token.Private,
		Remote:        l.Remote,
		ClientName:    l.ClientName,
		ClientVersion: l.ClientVersion,
		Headers:       listHeaders(l.Header, headers),
		Path:          l.Path,
		Data:          l.Data,
		ClientHeaders: listClientHeaders(l.ClientHeader, headers),
	}
	if l.Raw != nil {
		m.Query, m.Subprotocols = l.Raw.Query, l.Raw.Subprotocols
	}
	return m
}

// CommandMessage returns the SubscribeHook or PublishHook for a command.
func CommandMessage(q ports.DecisionRequest, appClaims []byte) proto.Message {
	if q.Subscribe {
		return &appv1.SubscribeHook{
			Tenant:    q.Tenant,
			User:      q.User,
			Claims:    q.Claims,
			AppClaims: appClaims,
			Session:   q.Session,
			Channel:   q.Channel,
			Path:      q.Path,
		}
	}
	return &appv1.PublishHook{
		Tenant:    q.Tenant,
		User:      q.User,
		Claims:    q.Claims,
		AppClaims: appClaims,
		Session:   q.Session,
		Channel:   q.Channel,
		Path:      q.Path,
		Data:      q.Data,
		Event:     q.Event,
		Ops:       q.Ops,
	}
}

// RPCMessage returns the RpcHook for a call.
func RPCMessage(call ports.Call, appClaims []byte) *appv1.RpcHook {
	return &appv1.RpcHook{
		Tenant:    call.Tenant,
		User:      call.User,
		Session:   call.Session,
		Method:    call.Method,
		Data:      call.Data,
		Path:      call.Path,
		AppClaims: appClaims,
	}
}

// Denial returns the error that a client receives for the error in a decision.
func Denial(e *clientv1.Error) error { return denial{e} }

// ApplyConnect returns the identity that results from an approving decision, or an error if the
// decision is invalid.
func ApplyConnect(d *appv1.ConnectDecision, id ports.Identity, claims actors.ClaimFilter) (ports.Identity, error) {
	c := &Client{cfg: Config{ClaimFilter: claims}}
	err := errors.Join(c.checkConnect(d), checkGreeting(d, false))
	for _, channel := range d.Channels {
		err = errors.Join(err, names.CheckChannel(channel))
	}
	if err != nil {
		return id, err
	}
	return c.mergeIdentity(d, id), nil
}
