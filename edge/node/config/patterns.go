package config

import (
	"fmt"
	"slices"

	"hawser/proto/names"
)

// checkPattern validates the pattern of rule i and its use of the user placeholder.
func (k *checker) checkPattern(rules []ChannelRule, i int) {
	rule, path := rules[i], fmt.Sprintf("channels[%d].pattern", i)
	if err := names.CheckRulePattern(rule.Pattern); err != nil {
		k.fail(path, rule.Pattern, "must be a channel pattern, such as news, room.*, room.>, chat:* or user:{user}: %v", err)
		return
	}
	if !names.HasUser(rule.Pattern) {
		if rule.Subscribe == ByUser || rule.Publish == ByUser {
			k.fail(path, rule.Pattern, `must contain {user}, as in "user:{user}", because the rule grants access to the user that the channel names`)
		}
		return
	}
	// With "u.{user}.inbox" and "u.{user}", the user "ann.inbox" and the user "ann" would
	// both be given the channel "u.ann.inbox".
	if j := slices.IndexFunc(rules[:i], func(r ChannelRule) bool {
		return names.HasUser(r.Pattern) && !names.SameOwner(r.Pattern, rule.Pattern) && names.Overlap(r.Pattern, rule.Pattern)
	}); j >= 0 {
		k.fail(path, rule.Pattern, "must not overlap channels[%d] (%s), because a channel that matches both patterns would name two different users; start the patterns with different prefixes", j, rules[j].Pattern)
	}
}

// patternWarnings warns about rules that an earlier rule overrides.
func (c Config) patternWarnings() (all []string) {
	for i, rule := range c.Channels {
		for j, earlier := range c.Channels[:i] {
			if names.Covers(earlier.Pattern, rule.Pattern) {
				all = append(all, fmt.Sprintf("channels[%d].pattern %s: the rule never applies, because channels[%d] (%s) matches all of its channels first; reorder the rules", i, rule.Pattern, j, earlier.Pattern))
				break
			}
			if rule.Subscribe == ByUser && earlier.Subscribe == Allow && names.Overlap(earlier.Pattern, rule.Pattern) {
				all = append(all, fmt.Sprintf("channels[%d].pattern %s: every client can subscribe to some users' channels, because channels[%d] (%s) matches them first; reorder the rules", i, rule.Pattern, j, earlier.Pattern))
				break
			}
		}
	}
	return all
}
