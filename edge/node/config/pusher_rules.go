package config

import (
	"slices"
	"strings"

	"hawser/edge/protocols/pusher"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// pusherCacheBytes is the storage for the last events of the channels with one cache prefix.
const pusherCacheBytes = 128 * MiB

// EffectiveRules returns the rules that a node applies, in order. In the tenant of a Pusher
// app, the prefix of a private, presence or user channel determines who has access, so that a
// rule such as ">" cannot open these channels. Only a rule whose own pattern starts with the
// prefix can change that. All other settings still come from the configured rule. Channels
// that match no configured rule are public in such a tenant. With public_channels, so are the
// channels for which only ">" requires a token.
//
// The app of "hawser dev" does not add public channels, so that developers can test their rules
// in its tenant.
func (c Config) EffectiveRules() (all []ChannelRule) {
	rules := c.Rules()
	for i := range rules {
		rules[i].Number = i + 1
	}
	tenants, open, public := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, app := range c.Pusher.Apps {
		tenants[app.resolve().Tenant], open[app.resolve().Tenant] = true, !app.IsDev()
		if app.PublicChannels {
			public[app.resolve().Tenant] = true
		}
	}
	if len(tenants) > 0 {
		all = encryptedRules(rules, tenants)
		for _, prefix := range []string{pusher.PrivatePrefix, pusher.PresencePrefix, pusher.UserPrefix} {
			all = append(all, impliedRules(rules, &names.Scope{Tenants: tenants, Prefix: prefix})...)
		}
	}
	for _, r := range rules {
		if opened := r; len(public) > 0 && isTokenCatchAll(r) {
			opened.Subscribe, opened.Scope = Allow, &names.Scope{Tenants: public}
			all = append(all, opened)
		}
		all = append(all, r)
	}
	if c.hasOwnPusherApp() {
		all = append(all, ChannelRule{Pattern: ">", Subscribe: Allow, Scope: &names.Scope{Tenants: open}}.Resolve())
	}
	return all
}

// isTokenCatchAll reports whether r requires a token for all channels that have no other rule.
func isTokenCatchAll(r ChannelRule) bool { return r.Pattern == ">" && r.Subscribe == ByToken }

// impliedRules returns rules that match all channels in the scope.
func impliedRules(rules []ChannelRule, scope *names.Scope) (all []ChannelRule) {
	pattern := scope.Prefix + "*"
	for i, r := range rules {
		if !names.Overlap(r.Pattern, pattern) {
			continue
		}
		if !strings.HasPrefix(r.Pattern, scope.Prefix) {
			if scope.Prefix == pusher.UserPrefix && !names.Covers(r.Pattern, pattern) {
				continue // the implied rule needs its own pattern, which would match more channels
			}
			r = withImpliedAccess(r, scope.Prefix)
		}
		if scope.Prefix == pusher.PresencePrefix {
			r.Presence, r.Sender = true, true // the protocol does not work without them
		}
		r.Scope = scope
		all = append(all, r)
		if names.Covers(rules[i].Pattern, pattern) {
			return all
		}
	}
	return append(all, withImpliedAccess(ChannelRule{Pattern: pattern, Scope: scope}.Resolve(), scope.Prefix))
}

// encryptedRules returns the rules of private channels, restricted to encrypted channels and without
// the permission to publish. A client's publication could replace the event in an encrypted cache.
func encryptedRules(rules []ChannelRule, tenants map[string]bool) (all []ChannelRule) {
	scope := &names.Scope{Tenants: tenants, Prefix: pusher.EncryptedPrefix}
	for _, r := range impliedRules(rules, &names.Scope{Tenants: tenants, Prefix: pusher.PrivatePrefix}) {
		if !names.Overlap(r.Pattern, pusher.EncryptedPrefix+"*") {
			continue
		}
		if r.Scope = scope; r.PublishTo == ToChannel && r.Class != State {
			r.Publish = Refuse
		}
		all = append(all, r)
	}
	return all
}

// withImpliedAccess returns the rule with the access settings that a prefix stands for. The
// signature of a Pusher client counts as a token for subscribing and for client events.
func withImpliedAccess(r ChannelRule, prefix string) ChannelRule {
	r.Subscribe, r.Publish, r.PublishTo = ByToken, ByToken, ToChannel
	r.Presence, r.Sender = prefix == pusher.PresencePrefix, prefix == pusher.PresencePrefix
	if prefix == pusher.UserPrefix {
		r.Pattern, r.Subscribe, r.Publish = prefix+names.UserPlaceholder, ByUser, Refuse
	}
	return r
}

// EffectiveRuleOf returns the rule that applies to a tenant's channel. For a cache channel, the
// result has the class, the retention and the sharing that the channel actually has.
func (c Config) EffectiveRuleOf(tenant, channel string) (rule ChannelRule, known bool) {
	found, known := channelrule.Find(c.EffectiveRules(), tenant, channel)
	if !known {
		return ChannelRule{}, false
	}
	rule = *found
	stored, indexes := c.storageRules()
	if j := slices.IndexFunc(stored, func(r ChannelRule) bool { return names.Match(r.Pattern, channel) }); j >= 0 && indexes[j] < 0 {
		rule = rule.WithRetentionOf(stored[j])
		rule.Class = History
	}
	rule.Shared = c.Sharing().IsShared(channel)
	return rule, true
}

// storageRules returns the rules that determine the class of a channel, which is the same in
// all tenants. They include a history rule for each kind of cache channel that would otherwise
// have no history. The second result has the index in c.Channels of each rule, or -1.
func (c Config) storageRules() (rules []ChannelRule, indexes []int) {
	rules = c.Rules()
	for i := range rules {
		indexes = append(indexes, i)
	}
	if !c.hasOwnPusherApp() || c.Pusher.CacheAge == 0 || !c.NATS.JetStream {
		return rules, indexes
	}
	for _, prefix := range pusher.CachePrefixes {
		if at, needed := findCacheRulePosition(rules, prefix); needed {
			cache := ChannelRule{Pattern: prefix + "*", Class: History, HistoryMessages: 1, HistoryAge: c.Pusher.CacheAge, HistoryBytes: pusherCacheBytes}
			rules, indexes = slices.Insert(rules, at, cache.Resolve()), slices.Insert(indexes, at, -1)
		}
	}
	return rules, indexes
}

// findCacheRulePosition returns the position of the first general rule that would leave channels
// with the prefix without a stream. A rule that names the prefix is the operator's choice.
func findCacheRulePosition(rules []ChannelRule, prefix string) (at int, needed bool) {
	for i, r := range rules {
		switch {
		case !names.Overlap(r.Pattern, prefix+"*"):
		case r.Class == Fire && !strings.HasPrefix(r.Pattern, prefix):
			return i, true
		case names.Covers(r.Pattern, prefix+"*"):
			return 0, false
		}
	}
	return len(rules), true
}

// overlapsHistory reports whether a rule with history matches any channel that the pattern matches.
func overlapsHistory(pattern string, rules []ChannelRule) bool {
	return slices.ContainsFunc(rules, func(r ChannelRule) bool { return r.Class == History && names.Overlap(r.Pattern, pattern) })
}
