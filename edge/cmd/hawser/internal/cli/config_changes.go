package cli

import "hawser/edge/node/config"

// listChanges describes the changes in behavior that can affect programs that were written for the previous
// release. They are not warnings, because the configuration may be exactly as intended.
func listChanges(cfg config.Config) (all []string) {
	if cfg.HasClosedDefault() {
		all = append(all, "channels: without this section, subscribing needs a grant, whereas release 0.7.0 let every "+
			`client subscribe to every channel; add rules with "subscribe: allow" for the public channels`)
	}
	if cfg.Hooks.Connect && len(cfg.Auth.PublicClaims)+len(cfg.Auth.AppClaims) == 0 {
		all = append(all, "auth.public_claims: the claims from the connect hook are dropped, whereas release 0.7.0 "+
			"showed them to other clients; list those that you need here or in auth.app_claims")
	}
	return all
}
