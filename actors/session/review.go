package session

import "hawser/proto/support/status"

// RulesChanged makes a session apply the current rules to its subscriptions.
type RulesChanged struct {
	// Channels lists the channels to review. The value is true if their access level has changed.
	Channels map[string]bool
}

func (RulesChanged) Completes() Result { return Result{} }

var (
	errAccessChanged = status.Temporary(status.Conflict, "the channel's rule has changed; subscribe again")
	errAccessRevoked = status.Permanent(status.Forbidden,
		"the channel's rule has changed, and no longer allows this subscription")
)

func (s *Session) reviewSubscriptions(e RulesChanged, out []Effect) []Effect {
	for i := len(s.subs) - 1; i >= 0; i-- { // backward, because a removal moves the last subscription
		sub := &s.subs[i]
		changesAccess, isListed := e.Channels[sub.channel]
		if !isListed {
			continue
		}
		rule, known := s.config.rule(sub.channel)
		isAllowed := !changesAccess
		if changesAccess && known {
			sub.grounds &^= byHook
			if !acceptsToken(rule) {
				sub.grounds &^= byToken
			}
			isAllowed = sub.byServer || sub.grounds&byToken != 0 || s.maySubscribe(rule, sub.channel)
		}
		if isAllowed {
			out = s.announceAccess(sub, out)
		}
		switch {
		case !isAllowed && known && !s.config.isDialect:
			// The client may have a grant or a token, or the backend may approve it.
			out = s.terminate(Terminate{sub.channel, errAccessChanged}, out)
		case !isAllowed:
			out = s.terminate(Terminate{sub.channel, errAccessRevoked}, out)
		case sub.present != rule.Presence:
			out = sub.leavePresence(out)
			sub.present = rule.Presence
			out = sub.enterPresence(s.ClaimsIn(sub.channel), nil, out)
		}
	}
	return out
}
