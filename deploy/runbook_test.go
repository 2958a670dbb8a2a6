package deploy

import (
	"regexp"
	"strings"
	"testing"
)

// releasedAnchors lists the runbook anchors of all releases. Deployed binaries, alert rules
// and bookmarks refer to them, so never remove an entry. To rename a section, keep its old
// anchor in an <a id="..."></a> element below the new heading.
const releasedAnchors = `
	a-client-gets-nothing a-clock-is-wrong a-defect a-drain-does-not-end
	a-grpc-backend-is-unusable a-node-does-not-answer a-node-is-not-ready a-node-is-unwell
	a-node-was-evicted a-port-is-unreachable a-release-makes-clients-jitter a-ring-is-behind
	a-webhook-is-late add-a-node an-access-list-is-full api-calls-fail
	backup-and-restore-of-the-ring certificates changes-fail-with-audit_failed
	clients-are-lost clients-are-turned-away containers cut-network disk-full
	evictions-are-blocked frozen-ring goroutines-pile-up leadership-flaps lost-quorum
	messages-were-lost nats-loss nats-servers-of-their-own put-a-balancer-in-front
	rebalance-sessions remove-a-node replace-a-node rolling-upgrade secrets-and-tokens
	set-up-a-cluster slow-clients the-application-does-not-decide the-doctor-is-unsure
	what-broke-a-connection what-survives why-is-this-client-there`

// runbookAnchors counts how often each anchor is defined by a heading or an <a> element.
func runbookAnchors() map[string]int {
	anchors := map[string]int{}
	punctuation := regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	for _, m := range regexp.MustCompile(`(?m)^##+ (.*)$`).FindAllStringSubmatch(Runbook, -1) {
		anchors[strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")]++
	}
	for _, m := range regexp.MustCompile(`<a id="([^"]+)"></a>`).FindAllStringSubmatch(Runbook, -1) {
		anchors[m[1]]++
	}
	return anchors
}

func TestRunbookKeepsReleasedAnchors(t *testing.T) {
	anchors := runbookAnchors()
	for anchor := range strings.FieldsSeq(releasedAnchors) {
		if n := anchors[anchor]; n != 1 {
			t.Errorf("RUNBOOK.md defines #%s %d times, want 1", anchor, n)
		}
	}
}
