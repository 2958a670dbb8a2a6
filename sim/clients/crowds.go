package clients

import (
	"fmt"
	"slices"

	"hawser/edge/node/config"
	"hawser/sim/scenario"
)

// Tenant is that of a crowd, which is one of s.Clients: two have the same only
// by every other.
func Tenant(s *scenario.Scenario, crowd *scenario.Crowd) string {
	return [...]string{"acme", "bolt"}[index(s, crowd)%2]
}

func index(s *scenario.Scenario, crowd *scenario.Crowd) int {
	for i := range s.Clients {
		if crowd == &s.Clients[i] {
			return i
		}
	}
	panic("clients: a crowd of another scenario")
}

// Channels are those of a crowd, which is one of s.Clients. Two tenants have the
// same names.
func Channels(s *scenario.Scenario, crowd *scenario.Crowd) []string {
	names := make([]string, max(crowd.Channels, 1))
	for i := range names {
		names[i] = fmt.Sprintf("%s.%d-%d", class(crowd), index(s, crowd)/2, i)
	}
	return names
}

// Target is a channel as an application sees it.
type Target struct {
	Tenant, Channel string
	History         bool
}

// FullName is the channel with its tenant.
func (t Target) FullName() string { return t.Tenant + "/" + t.Channel }

// Targets are the channels that an application of s publishes to.
func Targets(s *scenario.Scenario, app scenario.App) (all []Target) {
	for k := range s.Clients {
		crowd := &s.Clients[k]
		if app.Channels == "history" && !crowd.History || app.Channels == "fire" && crowd.History {
			continue
		}
		for _, channel := range Channels(s, crowd) {
			all = append(all, Target{Tenant(s, crowd), channel, crowd.History})
		}
	}
	return all
}

// class is what the names of a crowd's channels begin with.
func class(crowd *scenario.Crowd) string {
	switch {
	case !crowd.History:
		return "sim.fire"
	case crowd.Keep > 0:
		return fmt.Sprintf("sim.last-%d", crowd.Keep)
	}
	return "sim.history"
}

// Rules are the channel rules that the crowds of s need. History is kept as in
// the first rule of own that has some, by so many servers.
func Rules(s *scenario.Scenario, own []config.ChannelRule, replicas int) []config.ChannelRule {
	kept := config.ChannelRule{}
	if i := slices.IndexFunc(own, func(r config.ChannelRule) bool { return r.Class == config.History }); i >= 0 {
		kept = own[i]
	}
	kept.Class, kept.Replicas = config.History, replicas
	rules := []config.ChannelRule{rule(kept, &scenario.Crowd{History: true}), rule(config.ChannelRule{}, &scenario.Crowd{})}
	for i := range s.Clients {
		crowd := &s.Clients[i]
		if !crowd.History || crowd.Keep == 0 {
			continue
		}
		few := rule(kept, crowd)
		few.HistoryMessages = crowd.Keep
		if !slices.ContainsFunc(rules, func(r config.ChannelRule) bool { return r.Pattern == few.Pattern }) {
			rules = append(rules, few)
		}
	}
	return rules
}

// rule is r for the channels of a crowd, with all rights there.
func rule(r config.ChannelRule, crowd *scenario.Crowd) config.ChannelRule {
	r.Pattern = class(crowd) + ".>"
	r.Subscribe, r.Publish, r.PublishTo = config.Allow, config.Allow, config.ToChannel
	return r
}
