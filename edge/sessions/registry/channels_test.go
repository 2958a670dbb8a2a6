package registry

import (
	"strings"
	"testing"

	"hawser/cluster/admin/api"
	clusterv1 "hawser/proto/cluster/v1"
)

// TestChannelNotes verifies that the notes describe each problem with a channel, starting
// with the root cause.
func TestChannelNotes(t *testing.T) {
	rule := api.ChannelRule{Pattern: ">", Subscribe: "allow", Publish: "refuse", PublishTo: "app", Class: "history"}
	same := &clusterv1.ChannelAnswer{Node: "n1", ReadSeq: 7, Rule: ruleText(&rule)}
	byToken, refused := rule, rule
	byToken.Subscribe, refused.Subscribe = "token", "refuse"
	for want, given := range map[string]struct {
		rule   api.ChannelRule
		answer *clusterv1.ChannelAnswer
	}{
		"no client is subscribed":                   {rule, same},
		"does not allow clients to subscribe":       {refused, same},
		"only if their token grants":                {byToken, same},
		"n2 uses a different channel rule (no rule": {rule, &clusterv1.ChannelAnswer{Node: "n2"}},
		"n2 has read only up to offset 5 of 7":      {rule, &clusterv1.ChannelAnswer{Node: "n2", ReadSeq: 5, Rule: ruleText(&rule)}},
	} {
		c := &api.Channel{Subject: "hw.pub.acme.news", Rule: &given.rule, History: &api.ChannelHistory{LastSeq: 7}}
		notes := channelNotes(c, []*clusterv1.ChannelAnswer{given.answer}, nil, false)
		if !strings.Contains(notes[0], want) || !strings.Contains(notes[len(notes)-1], "hw.fire.acme.news are not delivered") {
			t.Errorf("got %q, want %q first and the other subject last", notes, want)
		}
	}
}
