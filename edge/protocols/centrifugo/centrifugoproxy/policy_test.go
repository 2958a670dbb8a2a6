package centrifugoproxy

import (
	"strings"
	"testing"

	"hawser/proto/support/channelrule"
)

func TestChannelWithItsOwnRuleIsKnown(t *testing.T) {
	for _, c := range []struct {
		patterns, channel string
		isUnknown         bool
	}{
		{"orders:* >", "orders:1", false},
		{"orders:1", "orders:1", false},
		{"orders* >", "orders:1", false},
		{"inbox:{user} >", "inbox:ann", false},
		{"*.audit >", "orders:1.audit", false},
		{"$orders:* $* >", "$orders:1", false},
		{"orders:* >", "plain", false},
		{"orders:* >", "ordres:1", true},
		{"orders:*", "ordres:1", true},
		{"> orders:*", "orders:1", true},
		{"*", "ordres:1", true},
		{"*.>", "ordres:1.a", true},
		{"{user}", "ordres:1", true},
		{"$* >", "$ordres:1", true},
	} {
		p := Policy{Namespaces: map[string]*Namespace{"": {}}}
		for pattern := range strings.FieldsSeq(c.patterns) {
			p.Rules = append(p.Rules, channelrule.Rule{Pattern: pattern})
		}
		if got := p.IsUnknown(c.channel); got != c.isUnknown {
			t.Errorf("%s with the rules %s: IsUnknown is %v, want %v", c.channel, c.patterns, got, c.isUnknown)
		}
	}
}

func TestRefusalNamesItsCause(t *testing.T) {
	p := Policy{Namespaces: map[string]*Namespace{
		"":      {},
		"users": {Allow: []string{"subscribe_for_client", "user_limited_channels", "publish_for_subscriber"}},
	}}
	for _, c := range []struct {
		kind                Kind
		channel, user, want string
	}{
		{Subscribe, "news", "ann", `"" lacks subscribe_for_client;`},
		{Subscribe, "news", "", "lacks subscribe_for_client and subscribe_for_anonymous;"},
		{Subscribe, "users:a", "", `"users" lacks subscribe_for_anonymous;`},
		{Subscribe, "$users:a", "ann", "requires a subscription token"},
		{Subscribe, "users:a#bob", "ann", "does not list the client's user"},
		{Subscribe, "users:é", "ann", "not ASCII"},
		{Subscribe, "usres:a", "ann", `"usres" is not in centrifugo.namespaces`},
		{Publish, "users:a", "ann", "lacks publish_for_client;"},
	} {
		if v, _ := p.Decide(c.kind, c.channel, c.user, false); v.Refusal == nil || !strings.Contains(v.Refusal.Message, c.want) {
			t.Errorf("%+v: got %+v", c, v.Refusal)
		}
	}
}
