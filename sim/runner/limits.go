package runner

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"hawser/edge/node/config"
	"hawser/sim/driver"
	"hawser/sim/scenario"
)

// checkOneServer returns an error if a fault is about one of several external NATS servers.
func (p *plan) checkOneServer() error {
	for _, step := range p.scenario.Steps {
		if which := step.Args["servers"]; which != "" && which != "all" {
			return p.cannotModel(step, "because it has only one NATS server")
		}
	}
	return nil
}

// checkEmbedded returns an error if a fault would have another effect with embedded NATS than on the plan's tier.
func (p *plan) checkEmbedded() error {
	steps := slices.Clone(p.scenario.Steps)
	for _, verb := range randomVerbs(p.scenario, p.tier) {
		steps = append(steps, scenario.Step{Line: p.scenario.Random.Line, Verb: verb, Target: []string{"random"}})
	}
	for _, step := range steps {
		if needsExternalNATS(step) {
			return fmt.Errorf("%q on line %d needs external NATS, but the configuration embeds it; "+
				"aim the fault at the core nodes, or set nats.url if your cluster has it", step.Verb, step.Line)
		}
		if step.Verb == "twin" {
			return fmt.Errorf("no tier can model %q on line %d with embedded NATS", step.Verb, step.Line)
		}
	}
	if p.tier == scenario.S3 {
		return nil
	}
	restarts := 0
	for _, step := range steps {
		if !p.affectsEmbeddedNATS(step) {
			continue
		}
		if restarts++; restarts > 1 || !isRollingRestart(step) || !p.toleratesRestart() {
			return p.cannotModel(step, "because the fault also affects the embedded NATS servers of your core nodes")
		}
	}
	return nil
}

// cannotModel returns the error for a step that the plan's tier cannot model.
func (p *plan) cannotModel(step scenario.Step, why string) error {
	advice := `tier S3 can, so use "hawser sim chaos"`
	if _, err := p.scenario.On(scenario.S3); err != nil {
		advice = fmt.Sprintf("tier S3 could, but cannot run this scenario (%v)", err)
	}
	return fmt.Errorf("tier %s cannot model %q on line %d, %s; %s", p.tier, step.Verb, step.Line, why, advice)
}

// randomVerbs returns the verbs of a scenario's "random" statement. If it names none, they are those of the
// tier that need no external NATS.
func randomVerbs(s *scenario.Scenario, tier scenario.Tier) (names []string) {
	if s.Random == nil {
		return nil
	}
	if len(s.Random.Verbs) > 0 {
		return s.Random.Verbs
	}
	for _, verb := range scenario.Verbs {
		if verb.Swarm != "" && verb.In(tier) && !needsExternalNATS(scenario.Step{Verb: verb.Name}) {
			names = append(names, verb.Name)
		}
	}
	return names
}

func needsExternalNATS(step scenario.Step) bool {
	return strings.HasPrefix(step.Verb, "nats-") || step.Verb == "ragged" ||
		slices.Contains(step.Target, "nats") || slices.Contains(step.Other, "nats")
}

// affectsEmbeddedNATS reports whether a step can stop a core node, or disturb a link between nodes.
func (p *plan) affectsEmbeddedNATS(step scenario.Step) bool {
	verb, clients := scenario.VerbNamed(step.Verb), []string{"clients"}
	switch {
	case verb.Scope == scenario.Neighbour || verb.As == "cut" && verb.Scope == scenario.Nodes:
		return !slices.Equal(step.Target, clients) && !slices.Equal(step.Other, clients)
	case verb.Scope == scenario.Nodes && (verb.DisablesNode || verb.As == "restart"):
		return len(step.Target) == 0 || slices.ContainsFunc(step.Target, p.mayBeCoreNode)
	}
	return false
}

// mayBeCoreNode reports whether a word of a step's target can select a core node.
func (p *plan) mayBeCoreNode(word string) bool {
	s := p.scenario
	if len(s.Zones) > 0 || len(s.Regions) > 0 || driver.IsFullMesh(s) {
		return true // the core nodes need not be the first three
	}
	digits, isName := strings.CutPrefix(word, "n")
	number, err := strconv.Atoi(digits)
	return !isName || err != nil || number <= max(driver.CoreNodes(s), 3)
}

// isRollingRestart reports whether a step restarts one node at a time in an orderly way.
func isRollingRestart(step scenario.Step) bool {
	if step.Verb == "deploy" {
		return scenario.VerbNamed(step.Verb).Value(step.Args, "batch") == 1
	}
	if step.Verb != "restart" || len(step.Target) != 1 {
		return false
	}
	word := step.Target[0]
	return word == "random" || word == "leader" || word == "1" || strings.HasPrefix(word, "n")
}

// toleratesRestart reports whether every stream keeps a majority of its replicas while one core node restarts.
func (p *plan) toleratesRestart() bool {
	isFragile := func(r config.ChannelRule) bool { return r.Replicas == 1 || r.Replicas == 2 }
	return driver.CoreNodes(p.scenario) >= 3 && !slices.ContainsFunc(p.config.Channels, isFragile)
}
