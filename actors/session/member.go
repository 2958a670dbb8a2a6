package session

import (
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// setMember handles a member command. The session does not store member data, because the
// presence service does.
func (s *Session) setMember(id uint32, m *clientv1.SetMember, out []Effect) []Effect {
	channel := m.GetChannel()
	if err := names.CheckChannel(channel); err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	data, err := codec.CompactMemberData(m.GetData())
	if err != nil {
		return append(out, errorReply(id, 400, err.Error(), false))
	}
	// A client may send the command before it has received "subscribed".
	i, pending := s.findSubscription(channel), s.findPendingSubscribe(channel)
	switch rule, _ := s.config.rule(channel); {
	case i < 0 && pending < 0:
		return append(out, errorReply(id, 404, "not subscribed to this channel", false))
	case i < 0 && !rule.Presence, i >= 0 && !s.subs[i].present:
		return append(out, errorReply(id, 403, "presence is not enabled for this channel", false))
	case i < 0:
		s.transient.decisions[pending].subscribe.Data = data
	case !s.subs[i].joined:
		s.keepMemberData(channel, data)
	default:
		out = s.subs[i].enterPresence(s.ClaimsIn(channel), data, out)
	}
	if id == 0 { // a response would look like a push
		return out
	}
	return append(out, ConfirmMember{ID: id, Channel: channel, Claims: s.ClaimsIn(channel), Data: data})
}

// keepMemberData stores the member data for a subscription that has not started yet.
func (s *Session) keepMemberData(channel string, data []byte) {
	if len(data) == 0 {
		s.takeMemberData(channel)
		return
	}
	if s.transient == nil {
		s.transient = new(transient)
	}
	if s.transient.memberData == nil {
		s.transient.memberData = make(map[string][]byte)
	}
	s.transient.memberData[channel] = data
}

// takeMemberData removes and returns the data that keepMemberData stored, if any.
func (s *Session) takeMemberData(channel string) []byte {
	if s.transient == nil || s.transient.memberData[channel] == nil {
		return nil
	}
	data := s.transient.memberData[channel]
	delete(s.transient.memberData, channel)
	s.releaseTransient()
	return data
}

// IsGrantedByToken reports whether a subscription token authorized the session's
// subscription to the channel.
func (s *Session) IsGrantedByToken(channel string) bool {
	i := s.findSubscription(channel)
	return i >= 0 && s.subs[i].grounds&byToken != 0
}

// ConfirmMember sends the response to a member command. The response contains the session's
// id, which only the connection knows.
type ConfirmMember struct {
	ID           uint32
	Channel      string
	Claims, Data []byte
}

func (ConfirmMember) Awaits() Result { return Result{} }
