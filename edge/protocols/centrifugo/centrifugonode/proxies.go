package centrifugonode

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"hawser/edge/backend/hooks"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/edge/protocols/module"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// WithDefaults implements module.Item.
func (p Proxy) WithDefaults() module.Item {
	p.Timeout = cmp.Or(p.Timeout, hooks.DefaultTimeout)
	return p
}

// Syntax implements module.Item.
func (Proxy) Syntax() (noun, required, example string) {
	return "endpoint", `"type" and "url"`, `[{type: connect, url: "https://app.example.org/centrifugo/connect"}]`
}

// WithDefaults implements module.Item.
func (n Namespace) WithDefaults() module.Item { return n }

// Syntax implements module.Item.
func (Namespace) Syntax() (noun, required, example string) {
	return "namespace", `"name" and "allow"`, `[{name: chat, allow: [subscribe_for_client]}]`
}

// policy converts a section that has passed Check.
func (s *Section) policy(rules []channelrule.Rule) centrifugoproxy.Policy {
	policy := centrifugoproxy.Policy{AllowsTokenless: s.Anonymous == "allow", RequiresUser: s.Anonymous == "refuse", Namespaces: map[string]*centrifugoproxy.Namespace{}}
	policy.PersonalPrefix, policy.Rules = s.PersonalPrefix, rules
	for _, p := range s.Proxies {
		policy.Proxies = append(policy.Proxies, p.WithDefaults().(Proxy).convert())
	}
	for _, n := range s.Namespaces {
		policy.Namespaces[n.Name] = &centrifugoproxy.Namespace{Allow: n.Allow}
		if n.ChannelRegex != "" {
			policy.Namespaces[n.Name].Regex = regexp.MustCompile(n.ChannelRegex)
		}
	}
	return policy
}

func (p Proxy) convert() *centrifugoproxy.Proxy {
	proxy := &centrifugoproxy.Proxy{
		Kind:          centrifugoproxy.Kind(p.Type),
		URL:           p.URL,
		Timeout:       p.Timeout,
		Namespaces:    p.Namespaces,
		Headers:       canonicalNames(p.Headers),
		ClientHeaders: canonicalNames(p.EmulatedHeaders),
		StaticHeaders: http.Header{},
		Concurrent:    p.Concurrent,
		Binary:        p.Binary,
		IncludeMeta:   p.IncludeMeta,
		Statuses:      map[int]centrifugoproxy.Response{},
	}
	for _, line := range p.StaticHeaders {
		name, value, _ := strings.Cut(line.Reveal(), ":")
		proxy.StaticHeaders.Set(name, strings.TrimSpace(value))
	}
	for _, text := range slices.Backward(p.Statuses) {
		status, refusal, _ := centrifugoproxy.ParseStatus(text)
		proxy.Statuses[status] = refusal
	}
	return proxy
}

func canonicalNames(all []string) (canonical []string) {
	for _, name := range all {
		canonical = append(canonical, http.CanonicalHeaderKey(name))
	}
	return canonical
}

func (s *Section) hasProxy(kinds ...string) bool {
	return slices.ContainsFunc(s.Proxies, func(p Proxy) bool { return slices.Contains(kinds, p.Type) })
}

func (s *Section) checkPolicy(k module.Checker) {
	if err := names.CheckChannel(s.PersonalPrefix + "42"); err != nil {
		k.Fail("centrifugo.personal_prefix", s.PersonalPrefix, "must be the beginning of a channel name (%v)", err)
	}
	for i, p := range s.Proxies {
		prefix := fmt.Sprintf("centrifugo.proxies[%d].", i)
		p.check(k, prefix)
		if slices.ContainsFunc(s.Proxies[:i], func(earlier Proxy) bool { return earlier.Type == p.Type && len(earlier.Namespaces) == 0 }) {
			k.Fail(prefix+"type", p.Type, "this proxy would never be called, because an earlier proxy of the same type serves all namespaces")
		}
	}
	for i, n := range s.Namespaces {
		prefix := fmt.Sprintf("centrifugo.namespaces[%d].", i)
		if strings.ContainsAny(n.Name, ":*>") || slices.ContainsFunc(s.Namespaces[:i], func(earlier Namespace) bool { return earlier.Name == n.Name }) {
			k.Fail(prefix+"name", n.Name, `must be unique, and must be a name such as "chat" without a colon or a wildcard`)
		}
		for _, permission := range n.Allow {
			k.CheckEnum(prefix+"allow", permission, centrifugoproxy.Permissions)
		}
		if _, err := regexp.Compile(n.ChannelRegex); err != nil {
			k.Fail(prefix+"channel_regex", n.ChannelRegex, "%v", err)
		}
	}
}

func (p Proxy) check(k module.Checker, prefix string) {
	k.CheckTags(p.WithDefaults(), prefix)
	if u, err := url.Parse(p.URL); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil {
		k.Fail(prefix+"url", p.URL, "must be an http or https URL without a user and a password; put credentials into static_headers")
	}
	for _, name := range p.Namespaces {
		if p.Type == "connect" || p.Type == "refresh" || strings.ContainsAny(name, ":*>") {
			k.Fail(prefix+"namespaces", name, `must be a name such as "chat", and applies only to the types subscribe, publish and rpc`)
		}
	}
	checkNames := func(key string, all []string) {
		for _, name := range all {
			if err := hooks.CheckHeader(name); err != nil {
				k.Fail(prefix+key, name, "%v", err)
			}
		}
	}
	checkNames("headers", p.Headers)
	checkNames("emulated_headers", p.EmulatedHeaders)
	for _, line := range p.StaticHeaders {
		if name, value, found := strings.Cut(line.Reveal(), ":"); !found || hooks.CheckHeader(name) != nil || !centrifugoproxy.IsHeaderValue(value) {
			k.Fail(prefix+"static_headers", line, `each item must have the form "Name: value"`)
		}
	}
	for _, text := range p.Statuses {
		if _, _, ok := centrifugoproxy.ParseStatus(text); !ok {
			k.Fail(prefix+"statuses", text, `must have a form such as "403 error 103 permission denied" or "401 disconnect 4501 unauthorized"`)
		}
	}
}

// policyWarnings reports cookies that any site could use, and proxies that the rules bypass.
func (s *Section) policyWarnings(n module.Surroundings) (all []string) {
	for i, p := range s.Proxies {
		if p.Type == "connect" && slices.Contains(n.Origins, "*") && slices.Contains(canonicalNames(p.Headers), "Cookie") {
			all = append(all, "edge.origins *: the Centrifugo connect proxy receives Cookie, so any site can connect as the browser's user; list the allowed origins instead")
		}
		asks := func(r channelrule.Rule) bool {
			return p.Type == "subscribe" && r.Subscribe == channelrule.ByApp || p.Type == "publish" && r.Publish == channelrule.ByApp
		}
		if (p.Type == "subscribe" || p.Type == "publish") && !slices.ContainsFunc(n.Rules, asks) {
			all = append(all, fmt.Sprintf(`centrifugo.proxies[%d]: the proxy is never called, because no channel rule sets "%s: app"`, i, p.Type))
		}
	}
	for i, namespace := range s.Namespaces {
		if rule, _ := channelrule.Find(n.Rules, s.Tenant, strings.TrimPrefix(namespace.Name+":x", ":")); rule.Subscribe == channelrule.Allow {
			all = append(all, fmt.Sprintf(`centrifugo.namespaces[%d]: the rule %q lets every client subscribe; set "subscribe: app" to apply the namespace's permissions`, i, rule.Pattern))
		}
	}
	return all
}
