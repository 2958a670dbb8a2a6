package centrifugo

import (
	"slices"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/actors/session"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// checkNamespace returns an error if the namespace forbids a command, whatever the channel's rule allows.
// It logs each missing permission, including those without which a subscription continues.
func (t *translator) checkNamespace(c *protocol.Command, out *ports.Translation) *protocol.Error {
	policy := t.dialect.policy()
	for _, channel := range channelsOf(c) {
		if e := policy.CheckName(channel); e != nil {
			out.Refuse("", channel, e.Message)
			return &protocol.Error{Code: e.Code, Message: e.Message}
		}
	}
	denied := findDeniedReads(policy, c, t.hasUser)
	if len(denied) > 0 && t.phase == phaseConnecting && len(findDeniedReads(policy, c, true)) < len(denied) {
		// The login may yet supply a user.
		return &protocol.Error{Code: errorInternal, Message: "the login has not completed; try again", Temporary: true}
	}
	for _, r := range denied {
		e := policy.ExplainRead(r.what, r.channel, t.hasUser)
		if c.Subscribe == nil {
			out.Refuse(r.what, r.channel, e.Message)
			return &protocol.Error{Code: e.Code, Message: e.Message}
		}
		out.Refuse("subscribe", r.channel, "the subscription continues without "+r.option+": "+e.Message)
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

// read is a request for the "history" or the "presence" of a channel.
type read struct {
	what, channel string
	option        string // the option of a subscribe command that needs the permission
}

// findDeniedReads returns a command's requests for history and presence that are not permitted.
func findDeniedReads(policy *centrifugoproxy.Policy, c *protocol.Command, hasUser bool) (denied []read) {
	check := func(r read) {
		if !policy.MayRead(r.what, r.channel, hasUser) {
			denied = append(denied, r)
		}
	}
	if s := c.Subscribe; s != nil && s.Recover && !policy.MayRecover(s.Channel, hasUser) {
		denied = append(denied, read{"history", s.Channel, "recovery"})
	}
	if s := c.Subscribe; s != nil && s.JoinLeave {
		check(read{"presence", s.Channel, "join and leave events"})
	}
	if c.History != nil {
		check(read{what: "history", channel: c.History.Channel})
	}
	if c.Presence != nil {
		check(read{what: "presence", channel: c.Presence.Channel})
	}
	if c.PresenceStats != nil {
		check(read{what: "presence", channel: c.PresenceStats.Channel})
	}
	return denied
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
