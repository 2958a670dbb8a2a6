package centrifugo

import (
	"slices"

	"github.com/centrifugal/protocol"

	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// checkNamespace returns an error if the namespace forbids a command, whatever the channel's rule allows.
func (t *translator) checkNamespace(c *protocol.Command) *protocol.Error {
	for _, channel := range channelsOf(c) {
		if e := t.dialect.policy().CheckName(channel); e != nil {
			return &protocol.Error{Code: e.Code, Message: e.Message}
		}
	}
	denied := t.dialect.countDeniedReads(c, t.hasUser)
	switch {
	case denied > 0 && t.phase == phaseConnecting && t.dialect.countDeniedReads(c, true) < denied:
		// The login may yet supply a user.
		return &protocol.Error{Code: errorInternal, Message: "the login has not completed; try again", Temporary: true}
	case denied > 0 && c.Subscribe == nil: // a subscription continues without these options
		return &protocol.Error{Code: errorPermissionDenied, Message: "permission denied"}
	}
	return nil
}

// channelsOf returns the channels that a command wants to use.
func channelsOf(c *protocol.Command) (channels []string) {
	if c.Subscribe != nil {
		channels = append(channels, c.Subscribe.Channel)
	}
	if c.Publish != nil {
		channels = append(channels, c.Publish.Channel)
	}
	if c.History != nil {
		channels = append(channels, c.History.Channel)
	}
	if c.Presence != nil {
		channels = append(channels, c.Presence.Channel)
	}
	if c.PresenceStats != nil {
		channels = append(channels, c.PresenceStats.Channel)
	}
	return channels
}

// countDeniedReads returns how many of a command's requests for history and presence are not permitted.
func (d *Dialect) countDeniedReads(c *protocol.Command, hasUser bool) (n int) {
	policy, s := d.policy(), c.Subscribe
	for _, denied := range []bool{
		s != nil && s.Recover && !policy.MayRecover(s.Channel, hasUser),
		s != nil && s.JoinLeave && !policy.MayRead("presence", s.Channel, hasUser),
		c.History != nil && !policy.MayRead("history", c.History.Channel, hasUser),
		c.Presence != nil && !policy.MayRead("presence", c.Presence.Channel, hasUser),
		c.PresenceStats != nil && !policy.MayRead("presence", c.PresenceStats.Channel, hasUser),
	} {
		if denied {
			n++
		}
	}
	return n
}

// restrictSubscription removes the options that the channel's namespace does not permit, and applies
// centrifugo.force_push_join_leave.
func (t *translator) restrictSubscription(m *clientv1.Subscribe) {
	s := t.dialect.settings.Load()
	if !s.policy.MayRecover(m.Channel, t.hasUser) {
		m.Since = nil
	}
	keepsPresence := m.Presence && s.policy.MayRead("presence", m.Channel, t.hasUser)
	m.Presence = keepsPresence ||
		slices.ContainsFunc(s.joinLeave, func(pattern string) bool { return names.Match(pattern, m.Channel) })
}

// Restricts implements ports.Proxy.
func (d *Dialect) Restricts(tenant string) bool {
	s := d.settings.Load()
	return len(s.policy.Namespaces) > 0 && s.tenant == tenant
}

// Withhold implements ports.Proxy.
func (d *Dialect) Withhold(channel string, hasUser bool) session.Withheld {
	p := d.policy()
	if p.CheckName(channel) != nil {
		return session.Withheld{History: true, Recovery: true, Presence: true}
	}
	return session.Withheld{
		History:  !p.MayRead("history", channel, hasUser),
		Recovery: !p.MayRecover(channel, hasUser),
		Presence: !p.MayRead("presence", channel, hasUser),
	}
}
