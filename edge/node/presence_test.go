package node

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/edge/node/config"
)

// TestRollCallOfApplications verifies that the NATS presence service distinguishes an empty
// channel from a channel that has presence disabled.
func TestRollCallOfApplications(t *testing.T) {
	n := startNode(t, func(c *config.Config) {
		c.Channels = []config.ChannelRule{{Pattern: "room.*", Subscribe: config.Allow, Presence: true}, {Pattern: "news", Subscribe: config.Allow}}
	})
	app := natstest.Connect(t, n.fabric().URL())
	until(t, "the node takes questions", func() bool {
		_, err := app.Request("hw.presence.demo.room.1", nil, 30*time.Second)
		return !errors.Is(err, nats.ErrNoResponders)
	})
	for channel, want := range map[string]string{
		"room.1": `{"members":[],"total":0,"users":0}`,
		"news":   `{"error":"presence is not enabled for this channel; set presence in its channel rule","code":403}`,
		"other":  `{"error":"unknown channel: no channel rule matches it","code":404}`,
	} {
		answer, err := app.Request("hw.presence.demo."+channel, nil, 30*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if got := string(answer.Data); got != want {
			t.Errorf("%s: got %s, want %s", channel, got, want)
		}
	}
}
