package config

import (
	"strings"
	"testing"
)

// TestLimitWarnings verifies that conflicting limits cause a warning and that the defaults
// do not.
func TestLimitWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   string // "" if no warning is expected
	}{
		"defaults":            {func(*Config) {}, ""},
		"many channels":       {func(c *Config) { c.Edge.MaxChannels = 1000 }, ""},
		"no byte rate":        {func(c *Config) { c.Edge.RateBytes, c.Edge.MaxChannels = 0, 10_000 }, ""},
		"low byte rate":       {func(c *Config) { c.Edge.RateBytes, c.Edge.MaxChannels, c.Edge.MaxMessageBytes = 64*KiB, 1000, KiB }, "edge.rate_bytes 64KiB: a reconnecting client with edge.max_channels (1000)"},
		"message over rate":   {func(c *Config) { c.Edge.RateBytes = 16 * KiB }, "edge.max_message_bytes (64KiB) exceeds the two-second burst allowance"},
		"message over NATS":   {func(c *Config) { c.Edge.MaxMessageBytes, c.Edge.RateBytes = 4*MiB, 4*MiB }, "accepts messages up to 1MiB"},
		"mixed rules, inside": {func(c *Config) { c.Channels = mixedRules() }, ""},
		"mixed rules": {func(c *Config) { c.Channels, c.NATS.URL = mixedRules(), "nats://n:4222" },
			"channels >: NATS subjects cannot separate these channels from the channels of a rule with a different class. Backends must publish to hw.pub"},
		"plain rules": {func(c *Config) { c.Channels, c.NATS.URL = mixedRules()[:1], "nats://n:4222" }, ""},
	} {
		cfg := Default()
		c.change(&cfg)
		got := strings.Join(cfg.limitWarnings(), "\n")
		if c.want == "" && got != "" || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if !strings.Contains(strings.Join(cfg.Warnings(), "\n"), got) {
			t.Errorf("%s: Warnings does not have it", name)
		}
	}
}

func mixedRules() []ChannelRule {
	return []ChannelRule{{Pattern: "room.*", Subscribe: Allow, Class: History}, {Pattern: ">", Subscribe: Allow}}
}

func TestTotalBytes(t *testing.T) {
	for _, c := range []struct {
		name                        string
		edge                        Edge
		memory, wantOutbox, wantHot Size
	}{
		{"a small node", Default().Edge, 384 * MiB, 64 * MiB, 16 * MiB},
		{"a large node", Default().Edge, 16 * GiB, 1 * GiB, 256 * MiB},
		{"the operator's values", Edge{OutboxTotalBytes: 256 * MiB, HotTotalBytes: 64 * MiB}, 384 * MiB, 256 * MiB, 64 * MiB},
		{"large single limits", Edge{OutboxBytes: 100 * MiB, HotBytes: 20 * MiB}, 384 * MiB, 100 * MiB, 20 * MiB},
	} {
		if outbox, hot := c.edge.TotalBytes(int64(c.memory)); outbox != c.wantOutbox || hot != c.wantHot {
			t.Errorf("%s: got %v and %v, want %v and %v", c.name, outbox, hot, c.wantOutbox, c.wantHot)
		}
	}
}
