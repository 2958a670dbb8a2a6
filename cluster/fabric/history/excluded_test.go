package history

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/proto/support/channelrule"
)

// TestEpochAfterRuleChange changes the rules in front of the class "chat.>".
func TestEpochAfterRuleChange(t *testing.T) {
	apply := func(c jetstream.StreamConfig, patterns string) jetstream.StreamConfig {
		var classes Classes
		for pattern := range strings.FieldsSeq(patterns + " chat.>") {
			classes = append(classes, Class{Rule: channelrule.Rule{Pattern: pattern}})
		}
		return withExcluded(c, classes.excludedFrom(len(classes)-1))
	}
	for _, c := range []struct {
		name, before, after string
		renewed             bool
	}{
		{"added, or recorded for the first time", "", "chat.a.*", false},
		{"second rule added", "chat.a.*", "chat.b chat.a.*", false},
		{"reordered", "chat.a.* chat.b", "chat.b chat.a.*", false},
		{"widened", "chat.a.*", "chat.a*", false},
		{"unrelated rule removed", "news.> chat.b", "chat.b", false},
		{"covered rule removed", "chat.a.1 chat.a.*", "chat.a.*", false},
		{"removed", "chat.a.*", "", true},
		{"one of two removed", "chat.a.* chat.b", "chat.a.*", true},
		{"narrowed", "chat.a*", "chat.a.*", true},
	} {
		before := apply(jetstream.StreamConfig{}, c.before)
		after := apply(before, c.after)
		epoch := after.Metadata[metadataEpoch]
		if before.Metadata[metadataEpoch] != "" || (epoch != "") != c.renewed {
			t.Errorf("%s: got metadata %q and then %q, want a new epoch: %v", c.name, before.Metadata, after.Metadata, c.renewed)
		}
		if again := apply(after, c.after); again.Metadata[metadataEpoch] != epoch {
			t.Errorf("%s: the epoch changed again with the same rules", c.name)
		}
	}
}
