package actors

import (
	"slices"

	"hawser/actors/ports"
	"hawser/actors/session"
	carriedv1 "hawser/proto/support/carried/v1"
	"hawser/proto/support/channelrule"
)

func isClosedDefault(r Rule) bool { return r.IsDefault && r.Subscribe == channelrule.ByToken }

// hasClosedDefault reports whether the node has no channel rules, and requires grants in all tenants.
func (s *System) hasClosedDefault() bool {
	return slices.ContainsFunc(s.Rules(), func(r Rule) bool { return isClosedDefault(r) && r.Scope == nil })
}

// reviewDefaultRule ends the imported subscriptions that the default rule does not grant. The old
// process may have allowed them.
func (c *Conn) reviewDefaultRule(r *carriedv1.Connection) {
	channels := map[string]bool{}
	for _, sub := range r.Session.GetSubscriptions() {
		if rule, _ := c.system.config.tenantRule(c.tenant, sub.Channel); isClosedDefault(*rule) {
			channels[sub.Channel] = true
		}
	}
	if len(channels) > 0 {
		c.send(session.RulesChanged{Channels: channels})
	}
}

// filterImportedClaims removes the public claims that auth.public_claims does not list. A client of another
// protocol keeps them unless a connect hook may have set them, because Centrifugo's "info" is public.
func (c *Conn) filterImportedClaims(state *carriedv1.Session) {
	s := c.system
	mayBeInfo := c.wire.Protocol.IsDialect() && s.connectHookOf(c.tenant, "") == ports.ConnectHookOff
	if state.GetPublicClaims() != nil && !mayBeInfo {
		state.PublicClaims, _ = s.splitClaims(state.PublicClaims, nil)
	}
}
