package journal

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/natstest"
	"hawser/cluster/fabric/streams"
)

// TestPageSurvivesHungReplica verifies that a page is read even if one replica is
// unresponsive. The test drops the first request and passes later requests to the stream.
func TestPageSurvivesHungReplica(t *testing.T) {
	_, j := accountNode(t, journalServer(t).ClientURL(), "n1", nil)
	j.Begin(1)
	connect(t, j, "s1")
	natstest.Eventually(t, "all is written", func() bool { return j.Stats().Pending == 0 })
	nc := j.link.Connection
	first := true // used only by the subscription's goroutine
	if _, err := nc.Subscribe("lossy.>", func(m *nats.Msg) {
		if !first {
			_ = nc.PublishRequest(j.prefix+strings.TrimPrefix(m.Subject, "lossy."), m.Reply, m.Data)
		}
		first = false
	}); err != nil {
		t.Fatal(err)
	}
	inbox := nc.NewInbox()
	sub, err := nc.SubscribeSync(inbox + ".*")
	if err != nil {
		t.Fatal(err)
	}
	reader := &Journal{link: j.link, prefix: "lossy.", stream: j.stream}
	a := reader.getPage(t.Context(), sub, inbox+".0", streams.Query{Seq: 1, Batch: streams.PageMessages, NextFor: j.subject + ">"})
	if a.Err != nil || len(a.Messages) == 0 {
		t.Errorf("got %d messages and %v, want the page at the first try", len(a.Messages), a.Err)
	}
}
