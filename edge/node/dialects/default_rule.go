package dialects

import (
	"maps"
	"slices"

	"hawser/cluster/tenants"
	"hawser/edge/node/config"
	"hawser/proto/names"
)

// watchLogins keeps track of the tenants that can authenticate their own clients.
func (ps *Protocols) watchLogins() {
	ps.registered.Watch(func(_, next *tenants.Set) {
		withLogin := map[string]bool{}
		for t := range next.All() {
			if t.Auth.HasKeys() || t.Hooks.Connect || t.Pusher.ID != "" {
				withLogin[t.Name] = true
			}
		}
		ps.mu.Lock()
		defer ps.mu.Unlock()
		if maps.Equal(withLogin, ps.withLogin) {
			return
		}
		ps.withLogin = withLogin
		if rules := ps.rules.Load(); rules != nil && slices.ContainsFunc(*rules, isOpenDefault) {
			ps.refreshRules()
		}
	})
}

func isOpenDefault(r config.ChannelRule) bool { return r.IsDefault && r.Subscribe == config.Allow }

// closeDefaultRule makes an open default rule require a grant in the tenants that can authenticate
// their clients. The caller must hold mu.
func (ps *Protocols) closeDefaultRule(rules []config.ChannelRule) []config.ChannelRule {
	i := slices.IndexFunc(rules, isOpenDefault)
	if i < 0 || len(ps.withLogin) == 0 {
		return rules
	}
	closed := rules[i]
	closed.Subscribe, closed.Scope = config.ByToken, &names.Scope{Tenants: ps.withLogin}
	return slices.Insert(rules, i, closed)
}
