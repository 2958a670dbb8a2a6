package cli

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"hawser/edge/node/config"
	"hawser/edge/protocols/centrifugo/centrifugoconfig"
	"hawser/edge/protocols/centrifugo/centrifugonode"
)

// listChanges describes the changes in behavior that can affect programs that were written for an earlier
// release. They are not warnings, because the configuration may be exactly as intended. The lines are the
// text of the configuration file, and environ is the node's environment.
func listChanges(cfg config.Config, lines, environ []string) (all []string) {
	hasHeading := func(heading string) bool {
		return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, heading) })
	}
	if !hasHeading(centrifugoconfig.Heading) { // otherwise, the programs come from Centrifugo, which behaves alike
		a := cfg.Auth
		all = cfg.Centrifugo.ListChanges(centrifugonode.Installation{
			Rules:        cfg.Rules(),
			HasAuthKeys:  a.HMACSecret != "" || len(a.PublicKeys) > 0 || a.JWKSURL != "" || cfg.Hooks.Connect,
			AdmitsGuests: a.AllowAnonymous || cfg.Hooks.Connect,
			HasHTTPProxy: func(address string) bool { return hasHTTPProxy(environ, address) },
		})
	}
	if hasHeading(centrifugoconfig.OldHeading) && cfg.Edge.OutboxBytes == config.Default().Edge.OutboxBytes {
		all = append(all, "edge.outbox_bytes: release 0.4.0 did not translate the size of Centrifugo's send queue, "+
			"so a burst can disconnect healthy clients; set it to 1MiB")
	}
	if cfg.HasClosedDefault() {
		all = append(all, "channels: without this section, subscribing needs a grant, whereas release 0.7.0 let every "+
			`client subscribe to every channel; add rules with "subscribe: allow" for the public channels`)
	}
	if cfg.Hooks.Connect && len(cfg.Auth.PublicClaims)+len(cfg.Auth.AppClaims) == 0 {
		all = append(all, "auth.public_claims: the claims from the connect hook are dropped, whereas release 0.7.0 "+
			"showed them to other clients; list those that you need here or in auth.app_claims")
	}
	if cfg.Outbox.URL != "" {
		all = append(all, "outbox.url: since 0.5.0, an outbox belongs to one cluster; run hawser outbox take-over "+
			"after you restore a backup into a new cluster, or if a single node starts with an empty data directory")
	}
	return all
}

// hasHTTPProxy reports whether http.ProxyFromEnvironment would select a proxy for the address in a process
// with the given environment, in which later entries take precedence.
func hasHTTPProxy(environ []string, address string) bool {
	values := map[string]string{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		values[name] = value
	}
	get := func(name string) string { return cmp.Or(values[name], values[strings.ToLower(name)]) }
	proxies := httpproxy.Config{HTTPProxy: get("HTTP_PROXY"), HTTPSProxy: get("HTTPS_PROXY"), NoProxy: get("NO_PROXY")}
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	proxy, err := proxies.ProxyFunc()(u)
	return err == nil && proxy != nil
}
