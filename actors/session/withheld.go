package session

import (
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// Withheld lists what a channel's subscribers may not read.
type Withheld struct{ History, Recovery, Presence bool }

// SetRestricted sets whether Config.Withhold applies to the session's next commands.
func (s *Session) SetRestricted(restricted bool) { s.flags.set(flagRestricted, restricted) }

func (s *Session) withheld(rule *Rule, channel string) Withheld {
	if s.flags&flagRestricted == 0 || rule.Subscribe != channelrule.ByApp {
		return Withheld{}
	}
	return s.config.Withhold(channel, s.user != "")
}

// restrictSubscribe removes the options that would reveal what is withheld. A client that has asked
// to recover sees a gap.
func (s *Session) restrictSubscribe(m *clientv1.Subscribe, selection *Selection, rule *Rule) {
	w := s.withheld(rule, m.Channel)
	if w.Recovery && !rule.IsState() {
		m.Since, m.Recover, selection.Latest = nil, "", false
	}
	m.Presence = m.Presence && !w.Presence
}

func rejectWithheld(id uint32, what string) Reply {
	return errorReply(id, 403, "the channel's namespace does not allow reading its "+what+
		"; add "+what+"_for_subscriber to centrifugo.namespaces, and for clients without a user also "+what+"_for_anonymous", false)
}
