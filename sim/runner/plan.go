package runner

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hawser/edge/node/config"
	"hawser/proto/support/channelrule"
	"hawser/sim/clients"
	"hawser/sim/driver"
	"hawser/sim/scenario"
)

// plan is what a run makes of a scenario and the user's configuration.
type plan struct {
	scenario *scenario.Scenario // a copy that the plan may change
	tier     scenario.Tier
	config   config.Config
	replaced []string // each entry has the form "WHAT, with REPLACEMENT"
}

// newPlan returns an error if the scenario's tier cannot test the user's cluster. The plan is never nil.
func newPlan(s *scenario.Scenario, user config.Config, isConfigured bool) (*plan, error) {
	own := *withConfiguredVoters(s, user)
	p := &plan{scenario: &own, tier: s.Tiers[0], config: usableSettings(user, s.Tiers[0], s.Set["hooks.url"] != "")}
	if !isConfigured {
		p.replace("your configuration, with the defaults, because --config is not set")
		p.listSettings(user)
		return p, nil
	}
	if err := p.followRules(user); err != nil {
		return p, err
	}
	if err := p.followNATS(user); err != nil {
		return p, err
	}
	p.replace("addresses, TLS and secrets, with temporary ones that also admit anonymous clients")
	p.listReplicas()
	p.listSettings(user)
	if len(s.Set) > 0 {
		p.replace("%s, with the scenario's values", strings.Join(slices.Sorted(maps.Keys(s.Set)), ", "))
	}
	return p, nil
}

func (p *plan) replace(format string, args ...any) {
	p.replaced = append(p.replaced, fmt.Sprintf(format, args...))
}

func (p *plan) listSettings(user config.Config) {
	if keys := droppedKeys(user, p.config); len(keys) > 0 {
		p.replace("%s, with the defaults", strings.Join(keys, ", "))
	}
}

// followRules spreads each client group's channels over the user's rules of their class.
func (p *plan) followRules(user config.Config) error {
	s := p.scenario
	if user.HasDefaultRules() {
		p.replace("the default channel rule, with rules that need no grant and suit the scenario")
		return nil
	}
	var patterns []string
	follow := func(class channelrule.Class, most int) (int, error) {
		usable := clients.UsableRules(p.config.Channels, class)
		if len(usable) == 0 {
			return 0, fmt.Errorf("the scenario's clients use channels of the class %q, "+
				"but no channel rule lets a client subscribe to one", class)
		}
		usable = usable[:min(len(usable), most)]
		for _, r := range usable {
			if quoted := strconv.Quote(r.Pattern); !slices.Contains(patterns, quoted) {
				patterns = append(patterns, quoted)
			}
		}
		return len(usable), nil
	}
	s.Clients = slices.Clone(s.Clients)
	for i := range s.Clients {
		crowd := &s.Clients[i]
		var err error
		if crowd.Rules, err = follow(clients.ClassOf(crowd), max(crowd.Channels, 1)); err != nil {
			return err
		}
		if crowd.State > 0 && p.tier != scenario.S0 {
			if _, err := follow(config.State, 1); err != nil {
				return err
			}
		}
	}
	if len(patterns) > 0 {
		p.replace("the rules %s, with copies that let the simulated clients subscribe and publish",
			strings.Join(patterns, ", "))
	}
	asksHook := func(r config.ChannelRule) bool { return r != withoutHooks(r) }
	if slices.ContainsFunc(user.Channels, asksHook) && !slices.ContainsFunc(p.config.Channels, asksHook) {
		p.replace(`the permission "app" in channel rules, with "token"`)
	}
	return nil
}

// followNATS gives tier S3 the user's kind of NATS. The other tiers have only one external server.
func (p *plan) followNATS(user config.Config) error {
	s := p.scenario
	switch {
	case user.NATS.URL != "" && s.Embedded:
		p.replace("your NATS cluster, with embedded NATS, as the scenario demands")
		return nil
	case user.NATS.URL != "" && p.tier == scenario.S3:
		p.replace("your NATS cluster, with three local servers")
		return nil
	case user.NATS.URL != "":
		p.replace("your NATS cluster, with one server")
		return p.checkOneServer()
	}
	if err := p.checkEmbedded(); err != nil {
		return err
	}
	if p.tier != scenario.S3 {
		p.replace("embedded NATS, with one external server that keeps running when a node stops")
		return nil
	}
	s.Embedded, s.Proxied = true, true
	if s.Random != nil && len(s.Random.Verbs) == 0 {
		random := *s.Random
		random.Verbs = randomVerbs(s, scenario.S3)
		s.Random = &random
		p.replace("the random faults, with those that need no external NATS server")
	}
	return nil
}

// servers returns the number of NATS servers in each region.
func (p *plan) servers() int {
	switch {
	case p.scenario.Embedded:
		return driver.CoreNodes(p.scenario)
	case p.tier == scenario.S3:
		return 3
	}
	return 1
}

func (p *plan) listReplicas() {
	isTooMany := func(r config.ChannelRule) bool { return r.Replicas > p.servers() }
	if slices.ContainsFunc(p.config.Channels, isTooMany) || p.config.Journal.Replicas > p.servers() {
		p.replace("higher numbers of replicas, with %d", p.servers())
	}
}

// describeCluster names the initial nodes and NATS servers of the run.
func (p *plan) describeCluster() string {
	s, servers := p.scenario, p.servers()
	switch {
	case s.Embedded && s.Nodes > servers:
		return fmt.Sprintf("%s and %s with embedded NATS",
			countOf(servers, "core node"), countOf(s.Nodes-servers, "client node"))
	case s.Embedded:
		return countOf(servers, "core node") + " with embedded NATS"
	case len(s.Regions) > 0:
		return fmt.Sprintf("%d nodes in %d regions, each with an external NATS server", s.Nodes, len(s.Regions))
	}
	return countOf(s.Nodes, "node") + " and " + countOf(servers, "external NATS server")
}

func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
