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
	if !s.hasAccess(r.Subscribe, r.Pattern, s.subscribeGrants(), channel) {
		return false
	}
	return r.Subscribe != channelrule.ByToken || s.checkWithdrawal(channel) == nil
}

// mayPublish is like maySubscribe, but for publishing.
func (s *Session) mayPublish(r *Rule, channel string) bool {
	if r.Publish == channelrule.BySubscriber {
		return s.findSubscription(channel) >= 0
	}
	if !s.hasAccess(r.Publish, r.Pattern, s.publishGrants(), channel) {
		return false
	}
	return r.Publish != channelrule.ByToken || s.isHeldByCredential(r, channel) || s.checkWithdrawal(channel) == nil
}

// isHeldByCredential reports whether only the connection's credential grants the session's subscription. A
// withdrawal would have ended that subscription, so the client's writes need not consult the node's shared list.
func (s *Session) isHeldByCredential(r *Rule, channel string) bool {
	i := s.findSubscription(channel)
	return r.Subscribe == channelrule.ByToken && i >= 0 && s.subs[i].grounds == 0
}

// explainWithdrawal returns an error if one of the grants would give access, had the backend not withdrawn it.
func (s *Session) explainWithdrawal(a channelrule.Access, grants []string, channel string) error {
	if a != channelrule.ByToken || !s.hasAccess(a, "", grants, channel) {
		return nil
	}
	return s.checkWithdrawal(channel)
}

// denyPublish returns the error reply for a client that mayPublish has refused.
func (s *Session) denyPublish(r *Rule, id uint32, command, channel string) Reply {
	if err := s.explainWithdrawal(r.Publish, s.publishGrants(), channel); err != nil {
		return errorReplyFor(id, err)
	}
	return denialReply(r.Publish, id, command, channel, "hw.pub")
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

// rejectByDefault returns the error reply for a subscription that the default rule does not allow.
func (s *Session) rejectByDefault(id uint32, channel string) Reply {
	remedy := "the token does not grant access; check its permissions claim (hw.sub by default)"
	if s.config.isDialect {
		remedy = TokenRequired
	}
	return errorReply(id, 403, fmt.Sprintf(`subscribing to channel %q is not allowed: %s, `+
		`or add a rule with "subscribe: allow" to the server's channels setting`, channel, remedy), false)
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
