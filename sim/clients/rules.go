package clients

import (
	"cmp"
	"slices"
	"time"

	"hawser/edge/node/config"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
	"hawser/sim/scenario"
)

// ClassOf returns the class of the channels that a client group subscribes to.
func ClassOf(crowd *scenario.ClientGroup) channelrule.Class {
	if crowd.History {
		return config.History
	}
	return config.Fire
}

// UsableRules returns the user's rules of a class under which some client can subscribe. The results
// have their defaults applied.
func UsableRules(own []config.ChannelRule, class channelrule.Class) (usable []config.ChannelRule) {
	all := config.Config{Channels: own}.Rules()
	for i, r := range all {
		hides := func(earlier config.ChannelRule) bool { return names.Covers(earlier.Pattern, r.Pattern) }
		if r.Class == class && r.Subscribe != config.Refuse && !r.IsDefault && !slices.ContainsFunc(all[:i], hides) {
			usable = append(usable, r)
		}
	}
	return usable
}

// Rules returns the channel rules that the client groups of s require. They are copies of the user's
// usable rules that admit every client. No stream has more replicas than there are NATS servers.
func Rules(s *scenario.Scenario, own []config.ChannelRule, servers int) (rules []config.ChannelRule) {
	for _, crowd := range append([]scenario.ClientGroup{{History: true}, {}}, s.Clients...) {
		for i := range max(crowd.Rules, 1) {
			r := openCopy(own, ClassOf(&crowd), i, servers)
			r.Pattern, r.Home, r.Shared = rulePrefix(&crowd, i)+".>", crowd.Home, crowd.Shared
			r.HistoryMessages = cmp.Or(crowd.Keep, r.HistoryMessages)
			if !slices.ContainsFunc(rules, func(other config.ChannelRule) bool { return other.Pattern == r.Pattern }) {
				rules = append(rules, r)
			}
		}
	}
	if len(stateTargets(s)) > 0 {
		r := openCopy(own, config.State, 0, servers)
		r.Pattern, r.Home = statePrefix+">", stateHome(s)
		rules = append(rules, r)
	}
	return rules
}

// openCopy returns the usable rule with the given index, or else a rule with the defaults of the class.
// The result has no pattern yet, and lets every client subscribe and publish.
func openCopy(own []config.ChannelRule, class channelrule.Class, index, servers int) config.ChannelRule {
	r := config.ChannelRule{Class: class}
	if usable := UsableRules(own, class); index < len(usable) {
		r = usable[index]
	}
	r.Subscribe, r.Publish, r.PublishTo = config.Allow, config.Allow, config.ToChannel
	r.Data = "" // the clients find the ID of a publication in its unchanged payload
	return WithReplicas(r, servers)
}

// Replicas returns the number of replicas for a configured number, where 0 selects the default. Nodes
// that reach NATS through proxies cannot count its servers themselves.
func Replicas(configured, servers int) int { return min(cmp.Or(configured, 3), servers) }

// WithReplicas returns r with an explicit number of replicas, if r has a stream.
func WithReplicas(r config.ChannelRule, servers int) config.ChannelRule {
	if r.IsHistory() || r.IsState() {
		r.Replicas = Replicas(r.Replicas, servers)
	}
	return r
}

// StateLease returns the lease of the simulated state channels.
func StateLease(own []config.ChannelRule) time.Duration {
	return openCopy(own, config.State, 0, 1).Resolve().StateLease
}
