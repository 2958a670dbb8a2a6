package config

import (
	"slices"

	"hawser/edge/protocols/module"
	"hawser/proto/support/channelrule"
)

// defaultRules returns the rules of a configuration without a channels section. Config.Rules opens
// them on a node that cannot authenticate anybody.
func defaultRules() []ChannelRule {
	return []ChannelRule{{Pattern: ">", Subscribe: ByToken, Publish: Refuse, IsDefault: true}}
}

// HasDefaultRules reports whether no source has set the channel rules.
func (c Config) HasDefaultRules() bool { return len(c.Channels) == 1 && c.Channels[0].IsDefault }

// HasClosedDefault reports whether the default rule applies and requires grants.
func (c Config) HasClosedDefault() bool { return c.HasDefaultRules() && c.canAuthenticate() }

// defaultAccess returns who may subscribe under the default rule. If no client can have a grant,
// requiring one would leave the node without any channel.
func (c Config) defaultAccess() channelrule.Access {
	if c.canAuthenticate() {
		return ByToken
	}
	return Allow
}

// canAuthenticate reports whether any setting can establish a client's user. The credentials of
// registered tenants are not part of the configuration.
func (c Config) canAuthenticate() bool {
	return c.Auth.hasKey() || c.Auth.HMACPrevious != "" || c.hasIdentifyingHook() ||
		slices.ContainsFunc(c.Paths, func(p PathRule) bool { return p.Raw != "" }) ||
		slices.ContainsFunc(c.Routes, func(r Route) bool { return r.Authenticates }) ||
		slices.ContainsFunc(c.Filters, func(f Filter) bool { return f.Connect }) ||
		c.anyProtocol(func(s module.Summary) bool { return s.Authenticates })
}

// hasFormerDefault reports whether the rules are those that releases up to 0.7.0 stored in place of a
// missing channels section. Stored settings with these rules select the default rule.
func (c Config) hasFormerDefault() bool {
	return slices.Equal(c.Channels, []ChannelRule{{Pattern: ">", Subscribe: Allow, Publish: Refuse}})
}

// withDistinctRules returns c with equivalent rules that cannot be mistaken for the former default.
func (c Config) withDistinctRules() Config {
	if c.hasFormerDefault() {
		c.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow, Publish: Refuse, Class: Fire}}
	}
	return c
}
