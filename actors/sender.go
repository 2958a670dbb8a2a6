package actors

import (
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// withoutDialectFields returns m without the fields of publications and members that only dialects
// use. It does not modify m.
func withoutDialectFields(m *clientv1.ServerMessage) *clientv1.ServerMessage {
	switch {
	case codec.HasSenderDetails(m.GetPublication()):
		return &clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_Publication{Publication: codec.WithoutSenderDetails(m.GetPublication())}}
	case slices.ContainsFunc(m.GetHistory().GetPublications(), codec.HasSenderDetails):
		h := m.GetHistory()
		return &clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_History{History: codec.WithPublications(h, codec.AllWithoutSenderDetails(h.Publications))}}
	case m.GetJoin().GetMember().GetUnsigned():
		return joinMessage(m.GetJoin().Channel, codec.WithoutMemberDetails(m.GetJoin().Member))
	case m.GetLeave().GetMember().GetUnsigned():
		return leaveMessage(m.GetLeave().Channel, codec.WithoutMemberDetails(m.GetLeave().Member))
	case m.GetMember().GetMember().GetUnsigned():
		return memberMessage(m.Id, m.GetMember().Channel, codec.WithoutMemberDetails(m.GetMember().Member))
	case slices.ContainsFunc(m.GetPresence().GetMembers(), (*clientv1.Member).GetUnsigned):
		p := m.GetPresence()
		return &clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_Presence{
			Presence: &clientv1.Presence{Channel: p.Channel, Members: codec.AllWithoutMemberDetails(p.Members), Total: p.Total, Users: p.Users}}}
	}
	return m
}
