//go:build slow

package node

import (
	"context"
	"slices"
	"strings"
	"testing"

	"hawser/edge/client"
	"hawser/edge/node/config"
	"hawser/edge/node/messaging"
	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// TestRulesChangeWithVersion takes a subscribed channel through every class, on a node that starts without streams.
func TestRulesChangeWithVersion(t *testing.T) {
	t.Parallel()
	rule := func(pattern string) config.ChannelRule {
		return config.ChannelRule{Pattern: pattern, Subscribe: "allow", Publish: "allow", PublishTo: "channel"}
	}
	n := startDev(t, func(c *config.Config) { c.Channels, c.Pusher.Apps = []config.ChannelRule{rule(">")}, nil })
	reload := func(versions uint64, first ...config.ChannelRule) error {
		next := n.settings.Configured()
		next.Version, next.Channels = next.Version+versions, append(first, rule(">"))
		if err := n.Reload(next); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		return find[*messaging.Broker](n).AwaitSettled(ctx)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rig := &publicationRig{Node: n, t: t}
	c, got := rig.follow(client.JSON, "a.1", nil)
	stored, narrow := rule("a.>"), rule("a.*")
	stored.Class, narrow.Class = config.History, config.History

	must(reload(0, stored))
	if n.fabric().HasStreams() || !slices.Contains(n.settings.Summary().PendingRestart, "channels[].class") {
		t.Fatal("a reload without a new version has changed the storage")
	}
	for _, rules := range [][]config.ChannelRule{{stored}, {narrow}, nil, {stored}} {
		must(reload(1, rules...))
		must(c.Publish(t.Context(), "a.1", []byte("1")))
		if gap, p := <-got, <-got; gap.Event != "gap" || string(p.Data) != "1" || (p.Seq == 0) != (rules == nil) {
			t.Fatalf("with %v: got %+v and %+v, want a gap and the publication", rules, gap, p)
		}
	}
	stored.Storage = "memory"
	if err := reload(1, stored); err == nil || !strings.Contains(err.Error(), "storage type") {
		t.Errorf("got %v, want a refusal", err)
	}

	for _, pattern := range []string{"s.>", "s.*"} {
		state := rule(pattern)
		state.Class = config.State
		must(reload(1, state))
		done := make(chan error, 1)
		u := &clientv1.Update{Channel: "s.1", Ops: []*clientv1.Operation{{Op: "set", Key: pattern, Data: []byte("1")}}}
		n.fabric().States().Update("demo", u, "", "", false, func(_ *clientv1.Position, err error) { done <- err })
		must(<-done)
		ops, _, err := n.fabric().States().Read(t.Context(), "demo", "s.1", nil)
		if err != nil || len(ops) != 1 || ops[0].Key != pattern {
			t.Fatalf("got %v, %v, want only the key %s", ops, err, pattern)
		}
	}

	changed := rule("a.>")
	changed.Presence = true
	must(reload(1, changed))
	testkit.Eventually(t, "the subscriber is a member", func() bool {
		p, err := c.Presence(t.Context(), "a.1")
		return err == nil && len(p.Members) == 1
	})
	changed.Subscribe = "refuse"
	must(reload(1, changed))
	testkit.Eventually(t, "the subscription has ended", func() bool { return n.system().Stats().Channels == 0 })
	if s := c.Stats(); s.Attempts != 1 {
		t.Errorf("got %+v, want one connection", s)
	}
}
