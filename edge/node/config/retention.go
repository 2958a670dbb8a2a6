package config

import (
	"fmt"
	"reflect"

	"hawser/proto/names"
)

// sharedStreams validates history rules with overlapping patterns. NATS stores each subject
// in only one stream, so such rules must be able to share a stream.
func (k *checker) sharedStreams(c Config) {
	rules := c.Rules()
	_, ruleOf := c.classesOfRules()
	for n, i := range ruleOf {
		for _, j := range ruleOf[n+1:] {
			a, b := rules[i], rules[j]
			if a.Class != History || b.Class != History || !names.Overlap(a.Pattern, b.Pattern) {
				continue
			}
			if host := findStreamOwner(rules, i); host > 0 {
				key, own, shared := findRetentionDifference(a, rules[host])
				k.fail(fmt.Sprintf("channels[%d].%s", i, key), own,
					"must be %v, as in channels[%d]. The pattern %q of that rule includes %q, so both rules share one stream and must have the same retention. Move the retention settings to channels[%[2]d], or remove or narrow that rule",
					format(reflect.ValueOf(shared)), host, rules[host].Pattern, a.Pattern)
			} else {
				k.fail(fmt.Sprintf("channels[%d].pattern", i), a.Pattern,
					"must not overlap the pattern %q of channels[%d]. Two history rules may overlap only if the later pattern includes the earlier pattern and no rule between them matches any of the same channels. Change one of the patterns, or reorder the rules", b.Pattern, j)
			}
			break
		}
	}
}

// findRetentionDifference returns the first retention key that differs between two rules,
// along with its value in each rule.
func findRetentionDifference(a, b ChannelRule) (key string, ofA, ofB any) {
	switch {
	case a.HistoryMessages != b.HistoryMessages:
		return "history_messages", a.HistoryMessages, b.HistoryMessages
	case a.HistoryAge != b.HistoryAge:
		return "history_age", a.HistoryAge, b.HistoryAge
	case a.HistoryBytes != b.HistoryBytes:
		return "history_bytes", a.HistoryBytes, b.HistoryBytes
	case a.HistoryChannels != b.HistoryChannels:
		return "history_channels", a.HistoryChannels, b.HistoryChannels
	case a.Replicas != b.Replicas:
		return "replicas", a.Replicas, b.Replicas
	}
	return "storage", a.Storage, b.Storage
}
