package config

import (
	"fmt"
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/journal"
	"hawser/proto/names"
)

// Rules returns the channel rules with their defaults filled in. A rule with
// history that says nothing of how much takes that of the rule that it shares it
// with.
func (c Config) Rules() []ChannelRule {
	rules := slices.Clone(c.Channels)
	for i := len(rules) - 1; i >= 0; i-- {
		if r, host := rules[i], hostOf(rules, i); host > 0 && r.amounts() == (ChannelRule{}) {
			of := rules[host].amounts()
			r.HistoryMessages, r.HistoryAge, r.HistoryBytes, r.HistoryChannels = of.HistoryMessages, of.HistoryAge, of.HistoryBytes, of.HistoryChannels
			r.Replicas, r.Storage = of.Replicas, of.Storage
			rules[i] = r
		}
		rules[i] = rules[i].resolve()
	}
	return rules
}

// amounts are the keys that say how much history a rule keeps, and nothing else.
func (r ChannelRule) amounts() ChannelRule {
	return ChannelRule{HistoryMessages: r.HistoryMessages, HistoryAge: r.HistoryAge, HistoryBytes: r.HistoryBytes, HistoryChannels: r.HistoryChannels,
		Replicas: r.Replicas, Storage: r.Storage}
}

// hostOf finds the later rule with history whose pattern has all channels of
// rule i: NATS keeps a subject in one stream, so both can only have the same. 0
// without one, or when a rule between them has some of these channels.
func hostOf(rules []ChannelRule, i int) int {
	if rules[i].Class != History {
		return 0
	}
	for j := i + 1; j < len(rules); j++ {
		switch {
		case !names.Overlap(rules[i].Pattern, rules[j].Pattern):
		case rules[j].Class == History && names.Covers(rules[j].Pattern, rules[i].Pattern):
			return j
		default:
			return 0
		}
	}
	return 0
}

// reservation is what the streams of one storage take of the embedded server,
// whether or not they are full.
type reservation struct {
	key        string // of the limit
	limit, sum Size
	of         []string // the keys that reserve it
}

// reservations compares what streams may hold with what the embedded server has:
// NATS makes a stream only while the sum of all fits (checkBytesLimits in its
// jetstream.go). A limit of 0 is the machine's, and not compared.
func (c Config) reservations() (over []reservation) {
	memory, store := reservation{key: "nats.max_memory", limit: c.NATS.MaxMemory}, reservation{key: "nats.max_store", limit: c.NATS.MaxStore}
	if c.NATS.URL != "" || !c.NATS.JetStream {
		return nil
	}
	if c.Journal.Mode != JournalOff {
		store.sum, store.of = c.Journal.Bytes, []string{"journal.bytes"}
	}
	if len(c.Webhooks) > 0 {
		store.sum, store.of = store.sum+journal.MaxMarksBytes, append(store.of, "webhooks")
	}
	classes, ruleOf := c.classesOfRules()
	for i, class := range classes {
		r := &store
		if class.Memory {
			r = &memory
		}
		if class.History {
			r.sum += Size(class.MaxBytes)
			r.of = append(r.of, fmt.Sprintf("channels[%d].history_bytes", ruleOf[i]))
		}
	}
	for _, r := range []reservation{memory, store} {
		if r.limit > 0 && r.sum > r.limit {
			over = append(over, r)
		}
	}
	return over
}

// Classes returns the channel rules as package fabric has them. A rule that shares
// the history of a later one has no class of its own: its channels fall to that.
func (c Config) Classes() history.Classes {
	classes, _ := c.classesOfRules()
	return classes
}

// classesOfRules also returns the index of the rule that each class is made of.
func (c Config) classesOfRules() (classes history.Classes, ruleOf []int) {
	rules := c.Rules()
	for i, r := range rules {
		if host := hostOf(rules, i); host > 0 && r.amounts() == rules[host].amounts() {
			continue
		}
		classes = append(classes, history.Class{
			Pattern: r.Pattern, History: r.Class == History, MaxMessages: r.HistoryMessages, MaxAge: r.HistoryAge,
			MaxBytes: int64(r.HistoryBytes), MaxChannels: r.HistoryChannels, Replicas: r.Replicas, Memory: r.Storage == InMemory,
		})
		ruleOf = append(ruleOf, i)
	}
	return classes, ruleOf
}

// Streams returns the classes up to the last with history: a change of those
// below changes no stream.
func (c Config) Streams() history.Classes {
	classes := c.Classes()
	for len(classes) > 0 && !classes[len(classes)-1].History {
		classes = classes[:len(classes)-1]
	}
	return classes
}
