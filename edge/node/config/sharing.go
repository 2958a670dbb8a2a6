package config

import (
	"slices"

	"hawser/proto/names"
)

// Sharing holds the rules that determine which channels are shared between regions. The first
// matching rule applies. It is empty if no channel is shared.
type Sharing []SharingRule

// SharingRule is the part of a channel rule that concerns sharing.
type SharingRule struct {
	Pattern   string
	Shared    bool
	Broadcast bool // the channels are shared and have no home
}

// Sharing returns the shared rules, together with the local rules that precede and overlap them. A
// change to the result requires a restart or a new Config.Version.
func (c Config) Sharing() (s Sharing) {
	rules, _ := c.storageRules()
	for _, r := range slices.Backward(rules) {
		if r.Shared || slices.ContainsFunc(s, func(later SharingRule) bool { return later.Shared && names.Overlap(r.Pattern, later.Pattern) }) {
			s = append(s, SharingRule{Pattern: r.Pattern, Shared: r.Shared, Broadcast: r.Shared && r.Home == ""})
		}
	}
	slices.Reverse(s)
	return s
}

func (s Sharing) ruleOf(channel string) SharingRule {
	for _, r := range s {
		if names.Match(r.Pattern, channel) {
			return r
		}
	}
	return SharingRule{}
}

// IsShared reports whether a channel is shared, with or without a home.
func (s Sharing) IsShared(channel string) bool { return s.ruleOf(channel).Shared }

// IsBroadcast reports whether a channel is shared and has no home.
func (s Sharing) IsBroadcast(channel string) bool { return s.ruleOf(channel).Broadcast }

// BroadcastPatterns returns the patterns of the shared rules that have no home.
func (s Sharing) BroadcastPatterns() (patterns []string) {
	for _, r := range s {
		if r.Broadcast {
			patterns = append(patterns, r.Pattern)
		}
	}
	return patterns
}
