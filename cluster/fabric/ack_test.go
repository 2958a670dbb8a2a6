package fabric

import (
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/natstest"
	clientv1 "hawser/proto/client/v1"
)

// TestPendingDuplicateIsSentAgain verifies that a publication is resent while its duplicate
// is still pending. Only a replicated stream reports a pending duplicate, and only briefly,
// so a fake service responds in place of the stream.
func TestPendingDuplicateIsSentAgain(t *testing.T) {
	f := openFabric(t, storedConfig(t), newStory(t))
	eventuallyStored(t, f)
	nc, attempts := natstest.Connect(t, f.URL()), 0
	natstest.Service(t, nc, "replicated", func(m *nats.Msg) {
		ack := `{"error":{"code":409,"err_code":10158,"description":"duplicate message id is in process"}}`
		if attempts++; attempts == 3 && string(m.Data) == "a" {
			ack = `{"stream":"` + f.subjects.Stream + `h","seq":1,"duplicate":true}`
		}
		m.Respond([]byte(ack))
	})
	for _, test := range []struct {
		name   string
		waited bool
		want   error
	}{{"the first publication is stored", false, nil}, {"the wait is over", true, errDuplicatePending}} {
		done := make(chan error, 1)
		stream, o, report := f.history.Find("h.news"), bus.Outgoing{Subject: "replicated", Data: []byte("a")}, func(_ *clientv1.Position, err error) { done <- err }
		if test.waited {
			f.historyClient.storeAfter(maxDuplicateWait-maxDuplicatePause, stream, o, report)
		} else {
			f.historyClient.store(stream, o, report)
		}
		if err := natstest.Take(t, "the result", done); err != test.want {
			t.Errorf("%s: got %v, want %v", test.name, err, test.want)
		}
	}
}
