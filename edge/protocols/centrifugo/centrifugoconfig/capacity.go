package centrifugoconfig

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// These are a limit and the defaults of a node. TestManyNamespaces checks them against the node's validation.
const (
	maxRules        = 256
	ruleStoreMiB    = 256      // history_bytes
	otherStoreMiB   = 1 << 10  // journal.bytes, and room for webhooks and a few more rules
	defaultStoreMiB = 10 << 10 // nats.max_store
)

// fitRules reduces the number of rules if a cluster would refuse them. The last rule is the one
// for ">". Permissions do not change, because they are in centrifugo.namespaces.
func (t *translation) fitRules() {
	if len(t.rules) <= maxRules {
		return
	}
	last := t.rules[len(t.rules)-1]
	rules := slices.DeleteFunc(t.rules[:len(t.rules)-1], func(rule fields) bool {
		return slices.Equal(rule[1:], last[1:])
	})
	if len(rules) >= maxRules {
		refusal := [2]string{"subscribe", "refuse"}
		rules = slices.DeleteFunc(rules, func(rule fields) bool {
			return strings.HasPrefix(rule[0][1], `"$`) && !slices.Contains(rule, refusal)
		})
		rules = append(rules, fields{{"pattern", strconv.Quote("$*")}, last[1]})
		t.block(t.path("channel.", "")+"namespaces",
			fmt.Sprintf(`a cluster can have only %d rules, so the channels that start with "$" share one rule `+
				`without history, presence or publishing; `+
				`if you use such channels, add a rule such as "$chat:*" before it`,
				maxRules))
	}
	t.rules = append(rules, last)
}

// reserveStorage raises nats.max_store if the history rules need more than its default.
func (t *translation) reserveStorage() {
	needed := otherStoreMiB
	for _, rule := range t.rules {
		if slices.Contains(rule, [2]string{"class", "history"}) {
			needed += ruleStoreMiB
		}
	}
	if needed > defaultStoreMiB {
		t.nats.add("max_store", word(fmt.Sprint(needed, "MiB")))
		t.note(t.path("channel.", "")+"namespaces",
			fmt.Sprintf("each rule with history can use %dMiB of disk space, so nats.max_store was raised; "+
				"set history_bytes in the rules to use less", ruleStoreMiB))
	}
}
