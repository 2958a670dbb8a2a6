package session

import (
	"fmt"

	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// Rule is the resolved rule of a channel.
type Rule = channelrule.Rule

// DegradedHistory is the reason to report when a node is degraded by a failure that affects
// only channels with history.
const DegradedHistory = "history"

// maySubscribe reports whether the rule and the client's identity permit subscribing to the
// channel without asking the backend.
func (s *Session) maySubscribe(r *Rule, channel string) bool {
	return s.hasAccess(r.Subscribe, r.Pattern, s.subscribeGrants(), channel)
}

// mayPublish is like maySubscribe, but for publishing.
func (s *Session) mayPublish(r *Rule, channel string) bool {
	if r.Publish == channelrule.BySubscriber {
		return s.findSubscription(channel) >= 0
	}
	return s.hasAccess(r.Publish, r.Pattern, s.publishGrants(), channel)
}

func (s *Session) hasAccess(a channelrule.Access, rulePattern string, grants []string, channel string) bool {
	switch a {
	case channelrule.Allow:
		return true
	case channelrule.ByUser:
		return s.user != "" && names.Owner(rulePattern, channel) == s.user
	case channelrule.ByToken:
		for _, p := range grants {
			if names.Match(p, channel) {
				return true
			}
		}
	}
	return false
}

// denialReply returns the error reply for a command that the access level does not permit.
// The message includes the reason, so that a developer can see whether to change the
// channel rule or the token. The last argument is the default name of the token claim that
// grants access.
func denialReply(a channelrule.Access, id uint32, command, channel, claim string) Reply {
	reason := "the channel's rule denies access to all clients"
	if claim == "hw.pub" {
		reason = "the channel's rule does not allow clients to publish"
	}
	switch a {
	case channelrule.ByToken:
		reason = "the token does not grant access; check its permissions claim (" + claim + " by default)"
	case channelrule.ByUser:
		reason = "the channel is reserved for the user that it names"
	case channelrule.BySubscriber:
		reason = "only subscribers of the channel may publish; subscribe first"
	case channelrule.ByApp:
		reason = "subscribe to the channel first, so that the backend can authorize access"
	}
	return errorReply(id, 403, fmt.Sprintf("%s channel %q is not allowed: %s", command, channel, reason), false)
}

// rejectUnknownChannel returns the error reply for a channel that does not match any rule.
// A channel that the client's URL path excludes (see Path) also appears to have no rule. If
// the client connected with a path suffix, the reply therefore mentions both possible
// reasons.
func (s *Session) rejectUnknownChannel(id uint32, channel string) Reply {
	format := "unknown channel: no channel rule matches %q; add a rule to the server's channels setting"
	if s.path() != "" {
		format = "unknown channel: no channel rule matches %q, or the channel is not allowed on this URL path; check the server's channels and paths settings"
	}
	return errorReply(id, 404, fmt.Sprintf(format, channel), false)
}
