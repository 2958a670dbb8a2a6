package config

import (
	"testing"
	"time"
)

func TestMoveWarnings(t *testing.T) {
	withAges := func(hours [2]time.Duration) Config {
		c := Default()
		c.Channels = []ChannelRule{
			{Pattern: "orders.>", Class: History, HistoryAge: hours[0] * time.Hour},
			{Pattern: ">", Class: History, HistoryAge: hours[1] * time.Hour},
		}
		return c.Resolve()
	}
	for name, tt := range map[string]struct {
		before, next [2]time.Duration
		want         int
	}{
		"a rule gets its own retention": {next: [2]time.Duration{48, 0}, want: 1},
		"the retentions become equal":   {before: [2]time.Duration{48, 0}, next: [2]time.Duration{48, 48}, want: 1},
		"a shared retention changes":    {next: [2]time.Duration{0, 48}},
		"a separate retention changes":  {before: [2]time.Duration{48, 0}, next: [2]time.Duration{72, 0}},
	} {
		if got := withAges(tt.next).MoveWarnings(withAges(tt.before)); len(got) != tt.want {
			t.Errorf("%s: got %q, want %d warnings", name, got, tt.want)
		}
	}
}
