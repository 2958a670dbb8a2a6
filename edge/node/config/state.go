package config

import "hawser/proto/support/channelrule"

// checkState rejects the state keys in other rules, and the keys that have no meaning in a
// state rule.
func (k *checker) checkState(rule ChannelRule, path func(string) string) {
	if rule.Class != State {
		if rule.StateAge != 0 || rule.StateBytes != 0 || rule.StateLease != 0 {
			k.fail(path("class"), rule.Class, `must be "state", because the rule has keys that start with "state_"`)
		}
		return
	}
	if rule.HistoryMessages != 0 || rule.HistoryAge != 0 || rule.HistoryBytes != 0 || rule.HistoryChannels != 0 {
		k.fail(path("class"), rule.Class, `must be "history", because the rule has keys that start with "history_"; a state rule has state_age and state_bytes instead`)
	}
	for _, key := range []struct {
		name  string
		value any
		isSet bool
		why   string
	}{
		{"publish_to", rule.PublishTo, rule.PublishTo != "" && rule.PublishTo != ToChannel, `updates always change the channel; use "publish: app" to have a hook approve them`},
		{"slow", rule.Slow, rule.Slow != "" && rule.Slow != Disconnect, "a slow client always receives merged changes"},
		{"data", rule.Data, rule.Data != "" && rule.Data != channelrule.AutoData, "every value is JSON"},
		{"tags", rule.Tags, rule.Tags, "state channels have no publications"},
		{"sender", rule.Sender, rule.Sender, "state channels have no publications; ephemeral keys always include their user"},
	} {
		if key.isSet {
			k.fail(path(key.name), key.value, `must not be set if the class is "state", because %s`, key.why)
		}
	}
}
