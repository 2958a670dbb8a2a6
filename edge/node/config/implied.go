package config

import (
	"slices"

	"hawser/edge/protocols/module"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// EffectiveRules returns the rules that a node applies, in order. They include the rules that the
// sections of the client protocols imply, but not those of registered tenants.
func (c Config) EffectiveRules() []ChannelRule {
	rules := c.NumberedRules()
	for _, s := range sectionsOf[module.RuleSource](&c) {
		rules = s.ImplyRules(rules)
	}
	return rules
}

// NumberedRules is like Rules, but also sets the Number of each rule.
func (c Config) NumberedRules() []ChannelRule {
	rules := c.Rules()
	for i := range rules {
		rules[i].Number = i + 1
	}
	return rules
}

// EffectiveRuleOf returns the rule that applies to a tenant's channel. For a cache channel, the
// result has the class, the retention and the sharing that the channel actually has.
func (c Config) EffectiveRuleOf(tenant, channel string) (rule ChannelRule, known bool) {
	return c.FindRule(c.EffectiveRules(), tenant, channel)
}

// FindRule is like EffectiveRuleOf for the given effective rules.
func (c Config) FindRule(effective []ChannelRule, tenant, channel string) (rule ChannelRule, known bool) {
	found, known := channelrule.Find(effective, tenant, channel)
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

// storageRules returns the rules that determine the class of a channel, which is the same in all
// tenants. They include the history rules that the client protocols imply. The second result has
// the index in c.Channels of each rule, or -1.
func (c Config) storageRules() (rules []ChannelRule, indexes []int) {
	rules = c.NumberedRules()
	if c.NATS.JetStream {
		for _, s := range sectionsOf[module.RuleSource](&c) {
			rules = s.ImplyStorage(rules)
		}
	}
	for i := range rules {
		indexes = append(indexes, rules[i].Number-1)
		rules[i].Number = 0
	}
	return rules, indexes
}

// protocolStoring returns the name of the protocol that implies the history rule with the pattern.
func (c Config) protocolStoring(pattern string) string {
	for _, s := range sectionsOf[module.RuleSource](&c) {
		if slices.ContainsFunc(s.ImplyStorage(c.NumberedRules()), func(r ChannelRule) bool { return r.Number == 0 && r.Pattern == pattern }) {
			return s.(module.Section).Summarize().Name
		}
	}
	return ""
}

// StorageWarnings returns the protocols' messages for a reload from the given configuration that
// changes the streams.
func (c Config) StorageWarnings(before Config) (all []string) {
	old := sectionsOf[module.RuleSource](&before)
	for i, s := range sectionsOf[module.RuleSource](&c) {
		if text := s.StorageWarning(old[i].(module.Section)); text != "" {
			all = append(all, text)
		}
	}
	return all
}

// overlapsHistory reports whether a rule with history matches any channel that the pattern matches.
func overlapsHistory(pattern string, rules []ChannelRule) bool {
	return slices.ContainsFunc(rules, func(r ChannelRule) bool { return r.Class == History && names.Overlap(r.Pattern, pattern) })
}
