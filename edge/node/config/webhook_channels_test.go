package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestWebhookChannelWarnings(t *testing.T) {
	const rules = `{pattern: "board:*", class: state}, {pattern: "room.*", presence: true}, {pattern: "user:{user}"}`
	for _, c := range []struct{ events, channels, more, want string }{
		{"state.changed", `"board:*"`, "", ""},
		{"state.changed", `"board:7", ">"`, "", ""},
		{"state.changed", `"board.*"`, "", `"board.*" matches no channel rule`},
		{"state.changed", `"board.*"`, `, {pattern: ">"}`, `"board.*" matches no rule with the state`},
		{"state.changed", `"room.1"`, `, {pattern: ">", class: state}`, `"room.1" matches no rule with the state`},
		{"state.changed, member.joined", `"board:*", "room.*"`, "", ""},
		{"state.changed, channel.occupied", `"room.*"`, "", "state.changed is never sent"},
		{"member.left", `"user:*"`, "", "the presence"},
		{"", `"user:*"`, "", ""},
		{"", `"room:*"`, "", "matches no channel rule"},
	} {
		text := fmt.Sprintf("channels: [%s%s]\nwebhooks: [{name: app, events: [%s], channels: [%s]}]",
			rules, c.more, c.events, c.channels)
		cfg, err := ParseShared(text, nil)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(cfg.WebhookChannelWarnings(cfg.Webhooks[0], false), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("events [%s] on %s: got %q, want %q", c.events, c.channels, got, c.want)
		}
	}
}
