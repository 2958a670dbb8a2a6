package centrifugonode

import (
	"fmt"
	"slices"
	"strings"

	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// Installation holds the facts from outside the section that decide whether a change affects it.
type Installation struct {
	Rules        []channelrule.Rule // the configured rules, with their defaults
	HasAuthKeys  bool               // tokens can be verified without the keys of this section
	AdmitsGuests bool               // clients without a user can connect even if this section refuses them
	// HasHTTPProxy reports whether the environment names an HTTP proxy for a URL.
	HasHTTPProxy func(url string) bool
}

// ListChanges describes the changes of release 0.5.0 that can stop a program that worked with this
// section in 0.4.0. The section must have passed Check.
func (s *Section) ListChanges(in Installation) []string {
	return slices.Concat(s.listNamespaceChanges(in.Rules), s.listProxyChanges(in))
}

func (s *Section) listNamespaceChanges(rules []channelrule.Rule) (all []string) {
	policy := s.policy(rules)
	if policy.Namespaces[""] != nil {
		all = append(all, "centrifugo.namespaces: since 0.5.0, API calls and logins fail with error 102 if a channel "+
			"has neither a listed namespace nor its own rule; list every namespace that your backend uses")
	}
	var withoutJoins, withPublishers []string
	for _, n := range s.Namespaces {
		found, channel := findRules(rules, n.Name), strings.TrimPrefix(n.Name+":x", ":")
		lacksJoins := func(r channelrule.Rule) bool { return r.Presence && !s.forcesJoins(n.Name, r) }
		if policy.MayRead("presence", channel, true) && slices.ContainsFunc(found, lacksJoins) {
			withoutJoins = append(withoutJoins, n.Name)
		}
		mayApprove := policy.Find(centrifugoproxy.Publish, n.Name) != nil ||
			slices.Contains(n.Allow, "publish_for_client") || slices.Contains(n.Allow, "publish_for_subscriber")
		hasPublishers := func(r channelrule.Rule) bool {
			if r.Publish == channelrule.ByApp {
				return mayApprove
			}
			return r.Publish != channelrule.Refuse
		}
		if slices.ContainsFunc(found, hasPublishers) {
			withPublishers = append(withPublishers, n.Name)
		}
	}
	if len(withoutJoins) > 0 {
		all = append(all, fmt.Sprintf("centrifugo.namespaces %q: since 0.5.0, server-side subscriptions receive no "+
			"joins and leaves; if clients need them, add the channels to centrifugo.force_push_join_leave", withoutJoins))
	}
	if len(withPublishers) > 0 {
		all = append(all, fmt.Sprintf("centrifugo.namespaces %q: since 0.5.0, a client's publication without data "+
			"fails with error 107; send a value such as {} instead", withPublishers))
	}
	return all
}

// findRules returns the rules that apply to channels of a namespace. Of the rules for private channels, it
// returns only those that name the namespace.
func findRules(rules []channelrule.Rule, namespace string) (found []channelrule.Rule) {
	whole, isCovered := namespace+":*", false
	if namespace == "" {
		whole = ">"
	}
	for _, r := range rules {
		isPublic := !isCovered && names.Overlap(r.Pattern, whole)
		isPrivate := namespace != "" && strings.HasPrefix(r.Pattern, "$"+namespace+":")
		overlaps := isPublic || isPrivate
		isOfAnother := namespace == "" && strings.Contains(r.Pattern, ":")
		if overlaps && !isOfAnother {
			found = append(found, r)
		}
		isCovered = isCovered || names.Covers(r.Pattern, whole)
	}
	return found
}

// forcesJoins reports whether centrifugo.force_push_join_leave covers a rule's channels in a namespace.
func (s *Section) forcesJoins(namespace string, r channelrule.Rule) bool {
	isPublic := namespace != "" && !strings.HasPrefix(r.Pattern, "$")
	return slices.ContainsFunc(s.ForcePushJoinLeave, func(pattern string) bool {
		coversNamespace := isPublic && names.Covers(pattern, namespace+":*")
		return coversNamespace || names.Covers(pattern, r.Pattern)
	})
}

func (s *Section) listProxyChanges(in Installation) (all []string) {
	hasGuests := s.Anonymous != "refuse" || s.hasProxy("connect") || in.AdmitsGuests
	if hasGuests && s.hasProxy("refresh", "subscribe", "publish", "rpc") {
		all = append(all, `centrifugo.proxies: since 0.5.0, the requests of an anonymous client contain "user": ""; `+
			"make sure that the backend does not treat such a client as logged in")
	}
	hasTokens := s.HasKeys() || in.HasAuthKeys
	if hasTokens && s.hasProxy("refresh") {
		all = append(all, "centrifugo.proxies: since 0.5.0, a client that refreshes its connection with a token is "+
			"closed with code 3501, because there is a refresh proxy; use only one of the two")
	}
	for i, p := range s.Proxies {
		if in.HasHTTPProxy(p.URL) {
			all = append(all, fmt.Sprintf("centrifugo.proxies[%d]: since 0.5.0, the requests ignore HTTP_PROXY and "+
				"HTTPS_PROXY; make sure that the nodes can reach the backend directly", i))
		}
	}
	return all
}
