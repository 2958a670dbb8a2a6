package pushernode

import (
	"slices"
	"strings"

	"hawser/edge/protocols/module"
	"hawser/edge/protocols/pusher"
	"hawser/proto/names"
	"hawser/proto/support/bytesize"
	"hawser/proto/support/channelrule"
)

// cacheBytes is the storage for the last events of the channels with one cache prefix.
const cacheBytes = 128 * bytesize.MiB

// ImplyRules returns the rules that a node applies, in order. In the tenant of a Pusher
// app, the prefix of a private, presence or user channel determines who has access, so that a
// rule such as ">" cannot open these channels. Only a rule whose own pattern starts with the
// prefix can change that. All other settings still come from the configured rule. Channels
// that match no configured rule are public in such a tenant. With public_channels, so are the
// channels for which only ">" requires a token.
//
// The app of "hawser dev" does not add public channels, so that developers can test their rules
// in its tenant.
func (s *Section) ImplyRules(rules []channelrule.Rule) []channelrule.Rule {
	return s.implyRulesWith(nil, rules)
}

// implyRulesWith also covers the apps of registered tenants. The map holds their public_channels by tenant.
func (s *Section) implyRulesWith(registered map[string]bool, rules []channelrule.Rule) (all []channelrule.Rule) {
	n := len(s.Apps) + len(registered)
	tenants, open, public := make(map[string]bool, n), make(map[string]bool, n), map[string]bool{}
	add := func(tenant string, isOpen, isPublic bool) {
		tenants[tenant], open[tenant] = true, isOpen
		if delete(public, tenant); isPublic {
			public[tenant] = true
		}
	}
	for _, app := range s.Apps {
		add(app.resolve().Tenant, !app.IsDev(), app.PublicChannels)
	}
	for tenant, isPublic := range registered {
		add(tenant, true, isPublic)
	}
	if len(tenants) > 0 {
		all = encryptedRules(rules, tenants)
		for _, prefix := range []string{pusher.PrivatePrefix, pusher.PresencePrefix, pusher.UserPrefix} {
			all = append(all, impliedRules(rules, &names.Scope{Tenants: tenants, Prefix: prefix})...)
		}
	}
	for _, r := range rules {
		if opened := r; len(public) > 0 && isTokenCatchAll(r) {
			opened.Subscribe, opened.Scope = channelrule.Allow, &names.Scope{Tenants: public}
			all = append(all, opened)
		}
		all = append(all, r)
	}
	if s.hasOwnApp() || len(registered) > 0 {
		all = append(all, channelrule.Rule{Pattern: ">", Subscribe: channelrule.Allow, Scope: &names.Scope{Tenants: open}}.Resolve())
	}
	return all
}

// isTokenCatchAll reports whether r requires a token for all channels that have no other rule.
func isTokenCatchAll(r channelrule.Rule) bool {
	return r.Pattern == ">" && r.Subscribe == channelrule.ByToken
}

// impliedRules returns rules that match all channels in the scope.
func impliedRules(rules []channelrule.Rule, scope *names.Scope) (all []channelrule.Rule) {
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
	return append(all, withImpliedAccess(channelrule.Rule{Pattern: pattern, Scope: scope}.Resolve(), scope.Prefix))
}

// encryptedRules returns the rules of private channels, restricted to encrypted channels and without
// the permission to publish. A client's publication could replace the event in an encrypted cache.
func encryptedRules(rules []channelrule.Rule, tenants map[string]bool) (all []channelrule.Rule) {
	scope := &names.Scope{Tenants: tenants, Prefix: pusher.EncryptedPrefix}
	for _, r := range impliedRules(rules, &names.Scope{Tenants: tenants, Prefix: pusher.PrivatePrefix}) {
		if !names.Overlap(r.Pattern, pusher.EncryptedPrefix+"*") {
			continue
		}
		if r.Scope = scope; r.PublishTo == channelrule.ToChannel && r.Class != channelrule.State {
			r.Publish = channelrule.Refuse
		}
		all = append(all, r)
	}
	return all
}

// withImpliedAccess returns the rule with the access settings that a prefix stands for. The
// signature of a Pusher client counts as a token for subscribing and for client events.
func withImpliedAccess(r channelrule.Rule, prefix string) channelrule.Rule {
	r.Subscribe, r.Publish, r.PublishTo = channelrule.ByToken, channelrule.ByToken, channelrule.ToChannel
	r.Presence, r.Sender, r.IsDefault = prefix == pusher.PresencePrefix, prefix == pusher.PresencePrefix, false
	if prefix == pusher.UserPrefix {
		r.Pattern, r.Subscribe, r.Publish = prefix+names.UserPlaceholder, channelrule.ByUser, channelrule.Refuse
	}
	return r
}

// ImplyStorage adds a history rule for each kind of cache channel that would otherwise have no history.
func (s *Section) ImplyStorage(rules []channelrule.Rule) []channelrule.Rule {
	if !s.hasOwnApp() || s.CacheAge == 0 {
		return rules
	}
	for _, prefix := range pusher.CachePrefixes {
		if at, needed := findCacheRulePosition(rules, prefix); needed {
			cache := channelrule.Rule{Pattern: prefix + "*", Class: channelrule.History, HistoryMessages: 1, HistoryAge: s.CacheAge, HistoryBytes: cacheBytes}
			rules = slices.Insert(rules, at, cache.Resolve())
		}
	}
	return rules
}

// findUncachedPrefixes returns the cache prefixes that have no storage although caching is enabled. A
// tenant's app implies no storage, because that would change the same channels in all other tenants.
func (s *Section) findUncachedPrefixes(rules []channelrule.Rule) (prefixes []string) {
	for _, prefix := range pusher.CachePrefixes {
		if _, needed := findCacheRulePosition(rules, prefix); needed && s.CacheAge > 0 && !s.hasOwnApp() {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// findCacheRulePosition returns the position of the first general rule that would leave channels
// with the prefix without a stream. A rule that names the prefix is the operator's choice.
func findCacheRulePosition(rules []channelrule.Rule, prefix string) (at int, needed bool) {
	for i, r := range rules {
		switch {
		case !names.Overlap(r.Pattern, prefix+"*"):
		case r.Class == channelrule.Fire && !strings.HasPrefix(r.Pattern, prefix):
			return i, true
		case names.Covers(r.Pattern, prefix+"*"):
			return 0, false
		}
	}
	return len(rules), true
}

// StorageWarning implements module.RuleSource.
func (s *Section) StorageWarning(before module.Section) string {
	if len(before.(*Section).Apps) == 0 && len(s.Apps) > 0 {
		return "the cache channels of the new Pusher app store no events until the node is restarted"
	}
	return ""
}
