package auth

import (
	"errors"
	"fmt"

	"hawser/actors/ports"
	"hawser/proto/names"
	"hawser/proto/support/status"
)

var _ ports.SubscriptionVerifier = (*Verifier)(nil)

// A scope is the purpose for which a token is presented. If channel is empty, the purpose is
// a connection to the tenant. Otherwise it is the user's subscription to the channel.
type scope struct{ tenant, user, channel string }

// VerifySubscription implements ports.SubscriptionVerifier. It calls done in the same way as
// Verify. The error has code 401 if the token has expired, 503 if its key cannot be fetched,
// and 403 in all other cases.
func (v *Verifier) VerifySubscription(tenant, user, channel, text string, done func(ports.Identity, error)) {
	v.verify(scope{tenant, user, channel}, text, func(id ports.Identity, err error) { done(id, subscriptionError(err)) })
}

// subscriptionError converts a verification error to the error of a subscribe command.
func subscriptionError(err error) error {
	e, rejected := errors.AsType[*Error](err)
	switch {
	case !rejected || e.Temporary:
		return err
	case e.Reason == ReasonExpired:
		return status.Permanent(status.Unauthorized, "subscription "+e.Message)
	}
	return status.Permanent(status.Forbidden, "the subscription token was rejected: "+e.Message)
}

// checkScope checks that a token is of the right kind. It also checks that a subscription
// token names the right user and channel.
func (r *rules) checkScope(c claims, want scope) error {
	claim := names.Clip(r.claimNames().permissions) + ".channel"
	switch {
	case want.channel == "" && c.channel == "":
		return nil
	case want.channel == "":
		return permanentError(ReasonWrongScope, "token has the claim %q, so it is a subscription token; send it in a subscribe command", claim)
	case c.channel == "":
		return permanentError(ReasonWrongScope, "token has no %q claim; set it to the name of the channel", claim)
	case c.channel != want.channel:
		return permanentError(ReasonWrongScope, "token is for channel %q, not for %q", names.Clip(c.channel), names.Clip(want.channel))
	case c.user != want.user:
		return permanentError(ReasonWrongScope, "token is for %s, but the connection belongs to %s", describeUser(c.user), describeUser(want.user))
	}
	return nil
}

func describeUser(user string) string {
	if user == "" {
		return "an anonymous client"
	}
	return fmt.Sprintf("user %q", names.Clip(user))
}

// channelField reads the field of the permissions claim that makes a token a subscription
// token. An empty name is an error, so that a backend bug cannot turn a subscription token
// into a connection token.
func (o object) channelField() (string, error) {
	if _, found := o["channel"]; !found {
		return "", nil
	}
	channel, err := o.stringField("channel")
	if err != nil {
		return "", err
	}
	return channel, names.CheckChannel(channel)
}
