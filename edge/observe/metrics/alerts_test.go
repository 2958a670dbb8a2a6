package metrics_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	// expression is that of a rule, on the lines below expr.
	expression = regexp.MustCompile(`(?m)^ +expr: (?:>-\n((?: {10,}.*\n)+)|(.*)\n)`)
	// selector is a series of ours with what it asks of its labels.
	selector = regexp.MustCompile(`(hawser_\w+)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)=~?"([^"]*)"`)
)

// TestAlarmsSeeTheFirstEvent: increase() of a series that begins at 1 is 0, so
// every series that an alarm is about has to be there from the start.
func TestAlarmsSeeTheFirstEvent(t *testing.T) {
	rules, err := os.ReadFile("../../../deploy/prometheus/hawser.rules.yml")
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

// alternatives are the label values that a selector names, one by one; "" for
// any.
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
