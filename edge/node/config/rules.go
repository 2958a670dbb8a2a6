package config

import (
	"fmt"
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/journal"
	"hawser/proto/names"
)

// Rules returns the channel rules with defaults applied. A history rule without retention
// settings inherits them from the rule whose stream it shares.
func (c Config) Rules() []ChannelRule {
	rules := slices.Clone(c.Channels)
	if c.HasDefaultRules() {
		rules[0].Subscribe = c.defaultAccess()
	}
	for i := len(rules) - 1; i >= 0; i-- {
		if r, host := rules[i], findStreamOwner(rules, i); host > 0 && r.Retention() == (ChannelRule{}) {
			rules[i] = r.WithRetentionOf(rules[host])
		}
		rules[i] = rules[i].Resolve()
	}
	return rules
}

// findStreamOwner returns the index of a later history rule whose pattern includes the
// pattern of rule i. The two rules share a stream unless their retention
// differs. The result is 0 if there is no such rule. It is also 0 if a rule between
// the two overlaps rule i, or if the two have different homes.
func findStreamOwner(rules []ChannelRule, i int) int {
	if rules[i].Class != History {
		return 0
	}
	for j := i + 1; j < len(rules); j++ {
		switch {
		case !names.Overlap(rules[i].Pattern, rules[j].Pattern):
		case rules[j].Class == History && names.Covers(rules[j].Pattern, rules[i].Pattern) &&
			rules[j].Home == rules[i].Home && rules[j].HomeGeneration == rules[i].HomeGeneration:
			return j
		default:
			return 0
		}
	}
	return 0
}

// reservation is the space that all streams of one storage type reserve in the embedded
// server, regardless of how full they are.
type reservation struct {
	key        string // configuration key of the limit
	limit, sum Size
	of         []string // configuration keys of the sizes that make up the sum
}

// excessReservations returns the reservations that exceed the embedded server's limits. NATS adds
// up the size limits of all streams. It refuses to create a stream if the total would
// exceed the server's limit (see checkBytesLimits in the NATS server's jetstream.go). A
// limit of 0 is not checked, because its actual value depends on the machine.
func (c Config) excessReservations() (over []reservation) {
	memory, store := reservation{key: "nats.max_memory", limit: c.NATS.MaxMemory}, reservation{key: "nats.max_store", limit: c.NATS.MaxStore}
	if c.NATS.URL != "" || !c.NATS.JetStream {
		return nil
	}
	if c.Journal.Mode != JournalOff {
		store.sum, store.of = c.Journal.Bytes, []string{"journal.bytes"}
	}
	if len(c.Webhooks)+len(c.protocolWebhooks()) > 0 {
		store.sum, store.of = store.sum+journal.MaxMarksBytes, append(store.of, "webhooks")
	}
	classes, ruleOf := c.classesOfRules()
	for i, class := range classes {
		r := &store
		if class.IsInMemory() {
			r = &memory
		}
		switch {
		case ruleOf[i] < 0:
			r.sum, r.of = r.sum+Size(class.MaxBytes()), append(r.of, "the "+c.protocolStoring(class.Pattern)+" channels "+class.Pattern)
		case class.HasStream():
			r.sum += Size(class.MaxBytes())
			r.of = append(r.of, fmt.Sprintf("channels[%d].%s_bytes", ruleOf[i], c.Channels[ruleOf[i]].Class))
		}
	}
	for _, r := range []reservation{memory, store} {
		if r.limit > 0 && r.sum > r.limit {
			over = append(over, r)
		}
	}
	return over
}

// Classes returns the channel rules in the form that package history uses. If a rule shares
// the stream of a later rule, it is omitted, so that its channels match the class of the
// later rule.
func (c Config) Classes() history.Classes {
	classes, _ := c.classesOfRules()
	return classes
}

// classesOfRules is like Classes, but also returns the index of each class's rule. The index
// is -1 for a class that a protocol implies.
func (c Config) classesOfRules() (classes history.Classes, ruleOf []int) {
	rules, indexes := c.storageRules()
	for i, r := range rules {
		if host := findStreamOwner(rules, i); host > 0 && r.Retention() == rules[host].Retention() {
			continue
		}
		class := history.Class{
			Rule:      r.Fixed(),
			PubOnly:   indexes[i] < 0 && !overlapsHistory(r.Pattern, rules[i+1:]),
			Broadcast: r.Shared && r.Home == "" && c.Region.Name != "",
		}
		if r.Home != "" && r.Home != c.Region.Name { // only the home has a stream
			class = history.Class{Rule: ChannelRule{Pattern: r.Pattern, Home: r.Home, HomeGeneration: r.HomeGeneration}}
		}
		classes, ruleOf = append(classes, class), append(ruleOf, indexes[i])
	}
	return classes, ruleOf
}

// Streams returns the classes with a stream or a home, and the earlier classes that take channels
// away from them. The other classes have no effect on the JetStream streams.
func (c Config) Streams() (relevant history.Classes) {
	isStored := func(class history.Class) bool { return class.HasStream() || class.Home != "" }
	classes := c.Classes()
	for i, class := range classes {
		isShadowed := func(later history.Class) bool { return isStored(later) && names.Overlap(class.Pattern, later.Pattern) }
		if isStored(class) || slices.ContainsFunc(classes[i+1:], isShadowed) {
			class.Broadcast, class.Shared = false, false // see Sharing
			relevant = append(relevant, class)
		}
	}
	return relevant
}
