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
