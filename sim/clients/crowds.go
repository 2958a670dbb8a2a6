package clients

import (
	"cmp"
	"fmt"
	"slices"

	"hawser/sim/scenario"
)

// Tenant returns the name of the tenant that a client group belongs to. The crowd argument
// must point into s.Clients. Client groups are assigned to two tenants alternately.
func Tenant(s *scenario.Scenario, crowd *scenario.ClientGroup) string {
	return [...]string{"acme", "bolt"}[groupIndex(s, crowd)%2]
}

func groupIndex(s *scenario.Scenario, crowd *scenario.ClientGroup) int {
	for i := range s.Clients {
		if crowd == &s.Clients[i] {
			return i
		}
	}
	panic("clients: crowd does not belong to this scenario")
}

// Channels returns the names of the channels that a client group uses. The crowd argument
// must point into s.Clients. The two simulated tenants use the same channel names.
func Channels(s *scenario.Scenario, crowd *scenario.ClientGroup) []string {
	names := make([]string, max(crowd.Channels, 1))
	for i := range names {
		names[i] = fmt.Sprintf("%s.%d-%d", rulePrefix(crowd, i%max(crowd.Rules, 1)), groupIndex(s, crowd)/2, i)
	}
	return names
}

// Target is a channel that a backend publishes to.
type Target struct {
	Tenant, Channel string
	History         bool
	Region          string // the region in which backends publish to the channel
}

// FullName returns the channel name qualified by its tenant.
func (t Target) FullName() string { return t.Tenant + "/" + t.Channel }

// Targets returns the channels that app publishes to in scenario s.
func Targets(s *scenario.Scenario, app scenario.App) (all []Target) {
	for k := range s.Clients {
		crowd := &s.Clients[k]
		if app.Channels == "history" && !crowd.History || app.Channels == "fire" && crowd.History {
			continue
		}
		for _, channel := range Channels(s, crowd) {
			all = append(all, Target{Tenant(s, crowd), channel, crowd.History, cmp.Or(crowd.Home, crowd.Region, s.RegionNames()[0])})
		}
	}
	return all
}

// channelPrefix returns the prefix of a client group's channel names.
func channelPrefix(crowd *scenario.ClientGroup) string {
	prefix := "sim"
	if crowd.Home != "" {
		prefix += ".home-" + crowd.Home
	}
	switch {
	case crowd.Shared:
		return prefix + ".shared"
	case !crowd.History:
		return prefix + ".fire"
	case crowd.Keep > 0:
		return fmt.Sprintf("%s.last-%d", prefix, crowd.Keep)
	}
	return prefix + ".history"
}

// rulePrefix returns the prefix of the channels that follow the group's rule with the given index.
func rulePrefix(crowd *scenario.ClientGroup, index int) string {
	if index == 0 {
		return channelPrefix(crowd)
	}
	return fmt.Sprintf("%s-rule%d", channelPrefix(crowd), index+1)
}

// statePrefix starts the names of state channels. The groups of one tenant share them.
const statePrefix = "sim.state."

// stateHome returns the home region of all state channels.
func stateHome(s *scenario.Scenario) string { return s.RegionNames()[0] }

func stateChannel(number int) string { return fmt.Sprint(statePrefix, number) }

// stateTargets returns the state channels that the clients of s watch.
func stateTargets(s *scenario.Scenario) (all []Target) {
	for k := range s.Clients {
		for i := range s.Clients[k].State {
			if t := (Target{Tenant: Tenant(s, &s.Clients[k]), Channel: stateChannel(i)}); !slices.Contains(all, t) {
				all = append(all, t)
			}
		}
	}
	return all
}
