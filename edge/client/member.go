package client

import (
	"encoding/json"
	"errors"
	"fmt"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/codec"
)

// MemberData holds the data that a member has set for a channel, such as a status. It is either
// JSON or empty. Unlike Claims, it is chosen by the member's client.
type MemberData string

// Decode unmarshals the data into v, using json.Unmarshal. If there is no data, it leaves v
// unchanged.
func (d MemberData) Decode(v any) error {
	if d == "" {
		return nil
	}
	if err := json.Unmarshal([]byte(d), v); err != nil {
		return fmt.Errorf("client: member data: %w", err)
	}
	return nil
}

// SetMemberData replaces the data that other members of the channel see in Member.Data. The data
// must be JSON of at most 1024 bytes, or empty to remove the data. Otherwise, SetMemberData
// returns an *Error with code 400.
//
// SetMemberData does not block. The client sends the latest data in the background, skipping
// intermediate values if necessary, and restores the data after a reconnect. If the channel
// rule disables presence, the client logs a warning.
func (s *Subscription) SetMemberData(data []byte) error {
	compact, err := codec.CompactMemberData(data)
	if err != nil {
		return badRequest(err)
	}
	s.client.mu.Lock()
	defer s.client.mu.Unlock()
	s.memberData = string(compact)
	s.client.wakeSession()
	return nil
}

// sentMember tracks the member data that a subscription has sent on one socket. It is guarded by
// Client.mu.
type sentMember struct {
	socket *socket
	data   string // the data that the server has accepted
	phase  phase  // idle, asked or rests; live once the server has permanently rejected a change
}

// needsMemberCommand reports whether the member data has to be sent on the given socket. The
// caller must hold Client.mu.
func (s *Subscription) needsMemberCommand(on *socket) bool {
	sent := s.sentMember
	return sent != nil && sent.socket == on && sent.phase == idle && sent.data != s.memberData
}

// requestMember returns the command that sends the current member data. The caller must hold c.mu.
func (c *Client) requestMember(on *socket, sub *Subscription) request {
	sent, data := sub.sentMember, sub.memberData
	sent.phase = asked
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Member{Member: &clientv1.SetMember{Channel: sub.channel, Data: []byte(data)}}}
	return c.trackRequest(on, ownMember, m, func(_ *clientv1.ServerMessage, err error) {
		var refused *Error
		c.mu.Lock()
		switch {
		case err == nil:
			sent.data, sent.phase = data, idle
		case !errors.As(err, &refused): // the next subscribe command contains the data
		case refused.Temporary:
			sent.phase = rests
		default:
			sent.phase = live
		}
		report := sent.phase == live && !sub.ended
		c.mu.Unlock()
		if report {
			c.warningLogger().Warn("server rejected the client's member data", "channel", sub.channel, "err", refused)
		}
	})
}

// handleMemberChanged handles a change to a member's data.
func (c *Client) handleMemberChanged(s *socket, m *clientv1.MemberChanged) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	sub := c.subs[m.GetChannel()]
	if sub == nil || sub.source != s || s.presencePhases[sub] != live {
		return nil
	}
	member := memberOf(m.GetMember())
	if old, told := sub.members[member.Session]; !told || old.Data == member.Data {
		return nil
	}
	return sub.updateMembers(nil, nil, []Member{member})
}
