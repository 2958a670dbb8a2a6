package dialects

import (
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/protocols/module"
)

// follower holds the arguments of the last call to a component.RuleFeed.
type follower struct {
	config config.Config
	apply  func([]config.ChannelRule) error // nil before the first call
}

// NewRuleFeed returns the source of the channel rules for one component.
func (ps *Protocols) NewRuleFeed() component.RuleFeed {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	f := new(follower)
	ps.followers = append(ps.followers, f)
	return func(c config.Config, apply func([]config.ChannelRule) error) error {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		f.config, f.apply = c, apply
		return ps.feedRules(f)
	}
}

// refreshRules applies the rules again after a change of the tenants. The caller must hold mu.
func (ps *Protocols) refreshRules() {
	for _, f := range ps.followers {
		if f.apply == nil {
			continue
		}
		if err := ps.feedRules(f); err != nil {
			ps.env.Log.Error("cannot apply the channel rules that the tenants imply", "err", err)
		}
	}
}

// feedRules passes the effective rules to a follower. The caller must hold mu.
func (ps *Protocols) feedRules(f *follower) error {
	rules := ps.closeDefaultRule(f.config.NumberedRules())
	for i, section := range f.config.Protocols() {
		if s := ps.services[i].Tenants; s != nil {
			rules = s.ImplyRules(section, rules)
		} else if s, ok := section.(module.RuleSource); ok {
			rules = s.ImplyRules(rules)
		}
	}
	ps.rules.Store(&rules)
	return f.apply(rules)
}

// RuleOf is like Config.EffectiveRuleOf, but includes the rules that registered tenants imply. It must
// not be called before the actors are open.
func (ps *Protocols) RuleOf(tenant, channel string) (rule config.ChannelRule, known bool) {
	return ps.env.Config().FindRule(*ps.rules.Load(), tenant, channel)
}
