package config

import (
	"strings"
	"testing"

	"hawser/proto/support/memlimit"
)

func TestHistoryMustFitTheMemory(t *testing.T) {
	for name, c := range map[string]struct {
		history Size
		memory  uint64
		url     string
		want    string
	}{
		"the default on 512 MB": {0, 460 << 20, "", ""},
		"as much as the memory": {4 * GiB, 8 << 30, "", ""},
		"more":                  {12 * GiB, 8 << 30, "", "the rules a.>, b.> retain 24GiB, which is more than this node's memory of 8GiB"},
		"an unknown memory":     {12 * GiB, memlimit.None, "", ""},
		"external NATS":         {12 * GiB, 8 << 30, "nats://a:4222", ""},
	} {
		cfg := good()
		cfg.NATS.URL = c.url
		cfg.Channels = []ChannelRule{{Pattern: "a.>", Subscribe: Allow, Class: History, HistoryBytes: c.history}}
		if c.history > 0 {
			cfg.Channels = append(cfg.Channels, ChannelRule{Pattern: "b.>", Subscribe: Allow, Class: History, HistoryBytes: c.history})
		}
		if got := strings.Join(cfg.MemoryWarnings(c.memory), ""); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
