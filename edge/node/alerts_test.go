package node

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	// expression matches the expr value of a rule.
	expression = regexp.MustCompile(`(?m)^ +expr: (?:>-\n((?: {10,}.*\n)+)|(.*)\n)`)
	// selector matches a hawser metric name and its label matchers.
	selector = regexp.MustCompile(`(hawser_\w+)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)=~?"([^"]*)"`)
)

// TestAlarmsSeeTheFirstEvent verifies that every series used by an alert exists from
// startup. If a series first appears with the value 1, increase() returns 0 and the alert
// misses the event.
func TestAlarmsSeeTheFirstEvent(t *testing.T) {
	rules, err := os.ReadFile("../../deploy/prometheus/hawser.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	samples, found := readMetrics(t), 0
	for _, rule := range expression.FindAllStringSubmatch(string(rules), -1) {
		for _, series := range selector.FindAllStringSubmatch(rule[1]+rule[2], -1) {
			found++
			for _, labels := range alternatives(series[2]) {
				if !regexp.MustCompile(`(?m)^` + series[1] + `(\{[^}]*` + labels + `[^}]*\})? `).MatchString(samples) {
					t.Errorf("%s{%s} is not there before its first event", series[1], labels)
				}
			}
		}
	}
	if found < 20 {
		t.Errorf("%d series found: the pattern of this test is wrong", found)
	}
}

// alternatives returns each label value that a selector names. An empty string stands for
// any value.
func alternatives(selector string) (all []string) {
	for _, m := range matcher.FindAllStringSubmatch(selector, -1) {
		for value := range strings.SplitSeq(m[2], "|") {
			all = append(all, m[1]+`="`+value+`"`)
		}
	}
	if len(all) == 0 {
		all = []string{""}
	}
	return all
}
