package centrifugoproxy

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"hawser/proto/names"
	"hawser/proto/support/channelrule"
)

// Policy holds the proxies and the namespaces of a configuration. It is immutable.
type Policy struct {
	Proxies    []*Proxy
	Namespaces map[string]*Namespace
	Rules      []channelrule.Rule // the configured rules, which apply to all tenants
	// AllowsTokenless admits clients that have no token. RequiresUser rejects tokens that have no user.
	AllowsTokenless, RequiresUser bool
	// PersonalPrefix, if not empty, precedes the user in the name of a server-side subscription.
	PersonalPrefix string
}

// Namespace holds the permissions of the channels whose names start with "NAME:".
type Namespace struct {
	Allow []string       // a subset of Permissions
	Regex *regexp.Regexp // for the text after the colon; if nil, names must be ASCII
}

// Permissions lists the supported options of a Centrifugo namespace, without their prefix "allow_".
var Permissions = []string{
	"subscribe_for_client", "subscribe_for_anonymous", "user_limited_channels",
	"publish_for_client", "publish_for_subscriber", "publish_for_anonymous",
	"history_for_client", "history_for_subscriber", "history_for_anonymous", "recovery",
	"presence_for_client", "presence_for_subscriber", "presence_for_anonymous",
}

const privatePrefix = "$"

// split returns the namespace of a channel and the remainder of its name.
func split(channel string) (namespace, rest string) {
	if namespace, rest, found := strings.Cut(strings.TrimPrefix(channel, privatePrefix), ":"); found {
		return namespace, rest
	}
	return "", channel
}

// Find returns the first proxy of a kind that serves the namespace, or nil.
func (p *Policy) Find(kind Kind, namespace string) *Proxy {
	for _, proxy := range p.Proxies {
		if proxy.Kind != kind {
			continue
		}
		if len(proxy.Namespaces) == 0 || slices.Contains(proxy.Namespaces, namespace) {
			return proxy
		}
	}
	return nil
}

// FindRPC returns the proxy for an RPC method, or nil.
func (p *Policy) FindRPC(method string) *Proxy {
	return p.Find(RPC, method[:max(strings.IndexByte(method, ':'), 0)])
}

// CheckName returns an error if no client may use the channel.
func (p *Policy) CheckName(channel string) *Error {
	name, rest := split(channel)
	switch n := p.Namespaces[name]; {
	case n == nil && p.Namespaces[""] != nil && !p.hasOwnRule(channel): // the list is complete
		return errUnknownNamespace(name)
	case n == nil:
	case n.Regex != nil && !n.Regex.MatchString(rest):
		return errMismatch(name)
	case n.Regex == nil && strings.ContainsFunc(channel, func(r rune) bool { return r > unicode.MaxASCII }):
		return errNotASCII(name)
	}
	return nil
}

// hasOwnRule reports whether the channel's rule names the channel or a part of its name. A rule such as
// ">" or "$*" does not, so it also matches the channels of a misspelled namespace.
func (p *Policy) hasOwnRule(channel string) bool {
	rule, known := channelrule.Find(p.Rules, "", channel)
	pattern := strings.Replace(strings.TrimPrefix(rule.Pattern, privatePrefix), names.UserPlaceholder, "*", 1)
	return known && strings.Trim(pattern, "*>.") != ""
}

// IsUnknown reports whether the channel has neither a namespace nor its own rule.
func (p *Policy) IsUnknown(channel string) bool {
	e := p.CheckName(channel)
	return e != nil && e.Code == codeUnknownChannel
}

// Lists reports whether the policy has the channel's namespace.
func (p *Policy) Lists(channel string) bool {
	name, _ := split(channel)
	return p.Namespaces[name] != nil
}

// Verdict is the result of Policy.Decide. The zero value permits the command.
type Verdict struct {
	Refusal *Error
	Ask     *Proxy
}

// Decide judges a publication, or a subscription without a token. It returns false if the policy
// does not cover the channel.
func (p *Policy) Decide(kind Kind, channel, user string, isSubscriber bool) (v Verdict, covered bool) {
	name, _ := split(channel)
	n, proxy := p.Namespaces[name], p.Find(kind, name)
	switch boundary, refusal := strings.LastIndexByte(channel, '#'), p.CheckName(channel); {
	case refusal != nil:
		return Verdict{Refusal: refusal}, true
	case n == nil && proxy == nil:
		return v, false
	case kind == Subscribe && strings.HasPrefix(channel, privatePrefix):
		v.Refusal = errPrivate
	case kind == Subscribe && boundary >= 0 && n.has("user_limited_channels"):
		if user == "" || !slices.Contains(strings.Split(channel[boundary+1:], ","), user) {
			v.Refusal = errOtherUser
		}
	case proxy != nil:
		v.Ask = proxy
	case !n.permits(string(kind), user != "", isSubscriber):
		v.Refusal = errLacks(name, string(kind), n.missing(string(kind), user != "", isSubscriber))
	}
	return v, true
}

// MayRead reports whether the channel's namespace lets a subscriber read its "history" or its "presence".
func (p *Policy) MayRead(what, channel string, hasUser bool) bool {
	name, _ := split(channel)
	n := p.Namespaces[name]
	return n == nil || n.permits(what, hasUser, true)
}

// ExplainRead returns the error for a client for which MayRead is false.
func (p *Policy) ExplainRead(what, channel string, hasUser bool) *Error {
	name, _ := split(channel)
	return errLacks(name, what, p.Namespaces[name].missing(what, hasUser, true))
}

// MayRecover is like MayRead for the publications that a subscriber has missed.
func (p *Policy) MayRecover(channel string, hasUser bool) bool {
	name, _ := split(channel)
	return p.Namespaces[name].has("recovery") || p.MayRead("history", channel, hasUser)
}

func (n *Namespace) has(permission string) bool {
	return n != nil && slices.Contains(n.Allow, permission)
}

func (n *Namespace) permits(action string, hasUser, isSubscriber bool) bool {
	if !hasUser && !n.has(action+"_for_anonymous") {
		return false
	}
	if n.has(action + "_for_client") {
		return true
	}
	return isSubscriber && n.has(action+"_for_subscriber")
}

// missing names the permissions without which permits is false.
func (n *Namespace) missing(action string, hasUser, isSubscriber bool) string {
	var all []string
	switch {
	case n.permits(action, true, isSubscriber):
	case isSubscriber:
		all = append(all, action+"_for_subscriber")
	default:
		all = append(all, action+"_for_client")
	}
	if !hasUser && !n.has(action+"_for_anonymous") {
		all = append(all, action+"_for_anonymous")
	}
	return strings.Join(all, " and ")
}
