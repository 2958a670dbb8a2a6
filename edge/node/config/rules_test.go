package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestSharedHistory verifies that overlapping history rules share one stream if they can,
// and otherwise get separate streams.
func TestSharedHistory(t *testing.T) {
	all := ChannelRule{Pattern: ">", Subscribe: Allow, Class: History, HistoryAge: time.Hour}
	private := ChannelRule{Pattern: "private.>", Subscribe: ByToken, Class: History}
	same, other, live := private, private, ChannelRule{Pattern: "*.live", Subscribe: Allow}
	same.HistoryAge, other.HistoryAge = time.Hour, time.Minute*5
	prefix := ChannelRule{Pattern: "priv*", Subscribe: ByToken, Class: History}
	for name, test := range map[string]struct {
		rules   []ChannelRule
		streams int
		age     time.Duration
	}{
		"no retention":        {[]ChannelRule{private, all}, 1, time.Hour},
		"the same retention":  {[]ChannelRule{same, all}, 1, time.Hour},
		"different retention": {[]ChannelRule{other, all}, 2, other.HistoryAge},
		"a rule between":      {[]ChannelRule{private, live, all}, 2, ruleDefaults.HistoryAge},
		"a rule in front":     {[]ChannelRule{live, private, all}, 1, time.Hour},
		"a prefix":            {[]ChannelRule{prefix, all}, 1, time.Hour},
		"a partial overlap":   {[]ChannelRule{private, {Pattern: "*.x", Subscribe: Allow, Class: History}}, 2, ruleDefaults.HistoryAge},
	} {
		c := good()
		c.Channels = test.rules
		if err := c.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, c := range []Config{c, c.Resolve(), c.Resolve().Resolve()} {
			streams := 0
			for _, class := range c.Classes() {
				if class.IsHistory() {
					streams++
				}
			}
			rule, _ := c.RuleOf("private.x")
			effective, _ := c.EffectiveRuleOf("demo", "private.x")
			if streams != test.streams || rule.HistoryAge != test.age || rule.Subscribe != ByToken ||
				c.SubjectFor(effective, "demo", "private.x") != "hw.pub.demo.private.x" {
				t.Errorf("%s: got %d streams and %+v", name, streams, rule)
			}
		}
	}
}

func TestRulePatterns(t *testing.T) {
	own := func(pattern string) ChannelRule { return ChannelRule{Pattern: pattern, Subscribe: ByUser} }
	open := func(pattern string) ChannelRule { return ChannelRule{Pattern: pattern, Subscribe: Allow} }
	for _, test := range []struct {
		rules []ChannelRule
		want  string // part of the error or warning; empty if there must be none
	}{
		{[]ChannelRule{own("u.{user}.inbox"), own("u.{user}.*"), own("user:{user}"), open(">")}, ""},
		{[]ChannelRule{own("user:*")}, "must contain {user}"},
		{[]ChannelRule{own("u.{user}.>")}, "must be fixed"},
		{[]ChannelRule{own("u.{user}.inbox"), own("u.{user}")}, "two different users"},
		{[]ChannelRule{open("u*"), own("user:{user}")}, "never applies"},
		{[]ChannelRule{open("*.org"), own("user:{user}")}, "every client can subscribe"},
	} {
		c := good()
		c.Channels = test.rules
		got := strings.Join(c.patternWarnings(), "\n")
		if err := c.Validate(); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%+v: got %q, want %q", test.rules, got, test.want)
		}
	}
}

// TestStreamsIgnoreUnrelatedRules verifies that a new rule without history requires a restart only
// if it takes channels away from a stream.
func TestStreamsIgnoreUnrelatedRules(t *testing.T) {
	c := Default()
	c.Channels = []ChannelRule{{Pattern: "h.>", Subscribe: Allow, Class: History}, {Pattern: ">", Subscribe: Allow}}
	for pattern, want := range map[string]bool{"payroll.>": true, "h.typing.>": false} {
		next := c
		next.Channels = append([]ChannelRule{{Pattern: pattern, Subscribe: Refuse}}, c.Channels...)
		if got := slices.Equal(c.Streams(), next.Streams()); got != want {
			t.Errorf("a new rule %s: got equal streams = %v, want %v", pattern, got, want)
		}
	}
}

var ruleDefaults = ChannelRule{}.WithAllDefaults()
