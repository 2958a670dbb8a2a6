package config

import (
	"fmt"
	"slices"

	"hawser/edge/backend/webhook"
	"hawser/proto/names"
)

// WebhookChannelWarnings describes the channel patterns of a webhook that can never cause one of its
// events. If a protocol implies further rules, only state channels are checked, because none implies those.
func (c Config) WebhookChannelWarnings(w Webhook, hasImpliedRules bool) (all []string) {
	isSent := func(r ChannelRule) bool {
		return len(w.Events) == 0 ||
			slices.ContainsFunc(w.Events, func(event string) bool { return canCause(r, event) })
	}
	wantsState, hasState := slices.Contains(w.Events, webhook.StateChanged), false
	isStateOnly := wantsState && !isSent(ChannelRule{Presence: true})
	mayMatchImpliedRule := hasImpliedRules && !isStateOnly
	for _, pattern := range w.Channels {
		rules := c.rulesOf(pattern)
		hasState = hasState || slices.ContainsFunc(rules, ChannelRule.IsState)
		switch {
		case slices.ContainsFunc(rules, isSent) || mayMatchImpliedRule:
		case len(rules) == 0:
			all = append(all, fmt.Sprintf("webhook %s: the pattern %q matches no channel rule, so it causes no event",
				w.Name, pattern))
		default:
			all = append(all, fmt.Sprintf(
				"webhook %s: the pattern %q matches no rule with the state or the presence that its events need",
				w.Name, pattern))
		}
	}
	if wantsState && !hasState && len(all) == 0 {
		all = append(all, fmt.Sprintf("webhook %s: the patterns %q match no state rule, so state.changed is never sent",
			w.Name, w.Channels))
	}
	return all
}

// rulesOf returns the rules that apply to at least one channel of a pattern.
func (c Config) rulesOf(pattern string) (all []ChannelRule) {
	for _, r := range c.Rules() {
		if names.Overlap(r.Pattern, pattern) {
			all = append(all, r)
		}
		if names.Covers(r.Pattern, pattern) {
			break
		}
	}
	return all
}

// canCause reports whether the channels of a rule can cause an event.
func canCause(r ChannelRule, event string) bool {
	switch event {
	case webhook.StateChanged:
		return r.IsState()
	case webhook.MemberJoined, webhook.MemberLeft:
		return r.Presence
	}
	return webhook.NeedsChannels(event)
}
