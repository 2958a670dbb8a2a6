package config

import (
	"slices"
	"strings"

	"hawser/edge/protocols/pusher"
	"hawser/proto/names"
)

// pusherCacheBytes is the storage for the last events of the channels with one cache prefix.
const pusherCacheBytes = 128 * MiB

// EffectiveRule is a channel rule that is either configured or implied by a Pusher app.
type EffectiveRule struct {
	ChannelRule
	// Scope restricts an implied rule. It is nil for a rule that applies as configured.
	Scope *names.Scope
	// Number is the 1-based position of the configured rule that this rule is or derives
	// from. It is 0 if there is no such rule.
	Number int
}

// EffectiveRules returns the rules that a node applies, in order. In the tenant of a Pusher
// app, the prefix of a private, presence or user channel determines who has access, so that a
// rule such as ">" cannot open these channels. Only a rule whose own pattern starts with the
// prefix can change that. All other settings still come from the configured rule. Channels
// that match no configured rule are public in such a tenant. With public_channels, so are the
// channels for which only ">" requires a token.
//
// The app of "hawser dev" does not add public channels, so that developers can test their rules
// in its tenant.
func (c Config) EffectiveRules() (all []EffectiveRule) {
	rules := c.Rules()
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
	for i, r := range rules {
		if opened := r; len(public) > 0 && r.isTokenCatchAll() {
			opened.Subscribe = Allow
			all = append(all, EffectiveRule{opened, &names.Scope{Tenants: public}, i + 1})
		}
		all = append(all, EffectiveRule{ChannelRule: r, Number: i + 1})
	}
	if c.hasOwnPusherApp() {
		all = append(all, EffectiveRule{ChannelRule: ChannelRule{Pattern: ">", Subscribe: Allow}.resolve(), Scope: &names.Scope{Tenants: open}})
	}
	return all
}

// isTokenCatchAll reports whether r requires a token for all channels that have no other rule.
func (r ChannelRule) isTokenCatchAll() bool { return r.Pattern == ">" && r.Subscribe == ByToken }

// impliedRules returns rules that match all channels in the scope.
func impliedRules(rules []ChannelRule, scope *names.Scope) (all []EffectiveRule) {
	pattern := scope.Prefix + "*"
	for i, r := range rules {
		if !names.Overlap(r.Pattern, pattern) {
			continue
		}
		if !strings.HasPrefix(r.Pattern, scope.Prefix) {
			if scope.Prefix == pusher.UserPrefix && !names.Covers(r.Pattern, pattern) {
				continue // the implied rule needs its own pattern, which would match more channels
			}
			r = r.withImpliedAccess(scope.Prefix)
		}
		if scope.Prefix == pusher.PresencePrefix {
			r.Presence, r.Sender = true, true // the protocol does not work without them
		}
		all = append(all, EffectiveRule{r, scope, i + 1})
		if names.Covers(rules[i].Pattern, pattern) {
			return all
		}
	}
	return append(all, EffectiveRule{ChannelRule: ChannelRule{Pattern: pattern}.resolve().withImpliedAccess(scope.Prefix), Scope: scope})
}

// encryptedRules returns the rules of private channels, restricted to encrypted channels and without
// the permission to publish. A client's publication could replace the event in an encrypted cache.
func encryptedRules(rules []ChannelRule, tenants map[string]bool) (all []EffectiveRule) {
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
func (r ChannelRule) withImpliedAccess(prefix string) ChannelRule {
	r.Subscribe, r.Publish, r.PublishTo = ByToken, ByToken, ToChannel
	r.Presence, r.Sender = prefix == pusher.PresencePrefix, prefix == pusher.PresencePrefix
	if prefix == pusher.UserPrefix {
		r.Pattern, r.Subscribe, r.Publish = prefix+names.UserPlaceholder, ByUser, Refuse
	}
	return r
}

// EffectiveRuleOf returns the rule that applies to a tenant's channel. For a cache channel, the
// result has the class and the retention that the channel actually has.
func (c Config) EffectiveRuleOf(tenant, channel string) (rule EffectiveRule, known bool) {
	all := c.EffectiveRules()
	i := slices.IndexFunc(all, func(r EffectiveRule) bool {
		return r.Scope.Includes(tenant, channel) && names.Match(r.Pattern, channel)
	})
	if i < 0 {
		return EffectiveRule{}, false
	}
	rule = all[i]
	stored, indexes := c.storageRules()
	if j := slices.IndexFunc(stored, func(r ChannelRule) bool { return names.Match(r.Pattern, channel) }); j >= 0 && indexes[j] < 0 {
		rule.Class, rule.HistoryMessages, rule.HistoryAge = History, stored[j].HistoryMessages, stored[j].HistoryAge
	}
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
			rules, indexes = slices.Insert(rules, at, cache.resolve()), slices.Insert(indexes, at, -1)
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
