package config

import (
	"strings"
	"testing"
	"time"

	"hawser/cluster/fabric/history"
	"hawser/proto/support/channelrule"
)

func TestStateRule(t *testing.T) {
	c := Dev()
	c.Channels = []ChannelRule{{Pattern: "board:*", Subscribe: Allow, Publish: Allow, Class: State, StateLease: time.Second, Replicas: 1}}
	want := history.Class{Rule: channelrule.Rule{
		Pattern:    "board:*",
		Class:      channelrule.State,
		StateAge:   ruleDefaults.StateAge,
		StateBytes: ruleDefaults.StateBytes,
		StateLease: time.Second,
		Replicas:   1,
		Storage:    channelrule.OnFile,
	}}
	if err := c.Validate(); err != nil || c.Streams()[0] != want || c.Rules()[0].PublishTo != ToChannel {
		t.Errorf("got %v, %+v and %+v", err, c.Streams(), c.Rules())
	}
	for key, rule := range map[string]ChannelRule{
		"channels[0].class history": {Class: History, StateAge: time.Hour},
		"channels[0].class state":   {Class: State, HistoryAge: time.Hour},
		"channels[0].publish_to":    {Class: State, PublishTo: ToApp},
		"channels[0].state_bytes":   {Class: State, StateBytes: MiB},
		"reserved by":               {Class: State, StateBytes: 1 << 40},
	} {
		rule.Pattern, rule.Subscribe = ">", Allow
		c.Channels = []ChannelRule{rule}
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("got %v, want an error about %s", err, key)
		}
	}
}
