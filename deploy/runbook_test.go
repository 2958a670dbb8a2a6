package deploy

import (
	"regexp"
	"strings"
	"testing"
)

// runbookAnchors counts how many headings define each anchor.
func runbookAnchors() map[string]int {
	anchors := map[string]int{}
	punctuation := regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	for _, m := range regexp.MustCompile(`(?m)^##+ (.*)$`).FindAllStringSubmatch(Runbook, -1) {
		anchors[strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")]++
	}
	return anchors
}

func TestRunbookAnchorsAreUnique(t *testing.T) {
	for anchor, n := range runbookAnchors() {
		if n != 1 {
			t.Errorf("RUNBOOK.md defines #%s %d times, want 1", anchor, n)
		}
	}
}
