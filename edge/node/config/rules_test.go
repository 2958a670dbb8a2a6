package config

import (
	"strings"
	"testing"
	"time"
)

// TestSharedHistory verifies that overlapping history rules for private and public channels
// share one stream, because NATS stores each subject in only one stream.
func TestSharedHistory(t *testing.T) {
	all := ChannelRule{Pattern: ">", Subscribe: Allow, Class: History, HistoryAge: time.Hour}
	private := ChannelRule{Pattern: "private.>", Subscribe: ByToken, Class: History}
	same, other, live := private, private, ChannelRule{Pattern: "*.live", Subscribe: Allow}
	same.HistoryAge, other.HistoryAge = time.Hour, time.Minute*5
	for name, test := range map[string]struct {
		rules   []ChannelRule
		streams int // 0 if the rules are rejected
	}{
		"nothing said":     {[]ChannelRule{private, all}, 1},
		"the same said":    {[]ChannelRule{same, all}, 1},
		"another amount":   {[]ChannelRule{other, all}, 0},
		"a rule between":   {[]ChannelRule{private, live, all}, 0},
		"a rule in front":  {[]ChannelRule{live, private, all}, 1},
		"a part in common": {[]ChannelRule{{Pattern: "*.b", Subscribe: Allow, Class: History}, {Pattern: "a.*", Subscribe: Allow, Class: History}}, 0},
	} {
		c := good()
		c.Channels = test.rules
		err := c.Validate()
		if (err == nil) != (test.streams > 0) {
			t.Errorf("%s: got %v, want %d streams", name, err, test.streams)
		}
		if last := len(test.rules) - 1; err != nil && !(strings.HasPrefix(err.Error(), "channels[0].") && strings.Contains(err.Error(), " channels["+string(rune('0'+last))+"]")) {
			t.Errorf("%s: %v does not name the rules", name, err)
		}
		if err != nil {
			continue
		}
		for _, c := range []Config{c, c.Resolve(), c.Resolve().Resolve()} {
			streams := 0
			for _, class := range c.Classes() {
				if class.History {
					streams++
				}
			}
			rule, _ := c.RuleOf("private.x")
			if streams != test.streams || rule.HistoryAge != time.Hour || rule.Subscribe != ByToken || c.Subject("demo", "private.x") != "hw.pub.demo.private.x" {
				t.Errorf("%s: got %d streams and %+v", name, streams, rule)
			}
		}
	}
}
