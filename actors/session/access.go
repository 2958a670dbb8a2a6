package session

import (
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/channelrule"
)

// isReadOnly reports whether a channel is a state channel on which the session refuses the
// client's updates without asking the backend.
func (s *Session) isReadOnly(channel string) bool {
	rule, _ := s.config.rule(channel)
	return rule.IsState() && rule.Publish != channelrule.ByApp && !s.mayPublish(rule, channel)
}

// announceAccess tells the client if it has gained or lost the permission to update a channel.
func (s *Session) announceAccess(sub *subscription, out []Effect) []Effect {
	if !sub.joined || !sub.wantsAccess || sub.readOnly == s.isReadOnly(sub.channel) {
		return out
	}
	sub.readOnly = !sub.readOnly
	access := &clientv1.Access{Channel: sub.channel, ReadOnly: sub.readOnly}
	return append(out, Reply{&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Access{Access: access}}})
}
