package history

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/channelrule"
	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// The node stays connected, as it does if the replica is on another machine.
func TestAnnouncedLossEndsEpoch(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log := conditions.NewLog(slog.New(slog.DiscardHandler))
	options := embedded.Options{NodeID: "n1"}
	options.Listen, options.JetStream, options.StoreDir = "127.0.0.1:0", true, t.TempDir()
	server, err := embedded.Start(t.Context(), options, log)
	check(err)
	t.Cleanup(server.Close)
	connection, err := nats.Connect("", nats.InProcessServer(server))
	check(err)
	t.Cleanup(connection.Close)
	var report atomic.Value
	report.Store(`{"verdict":"trusted"}`)
	_, err = connection.Subscribe(streams.ReplicaSubject("hw", "n1"), func(m *nats.Msg) {
		_ = m.Respond([]byte(report.Load().(string)))
	})
	check(err)

	h := New(Config{
		Prefix:     "hw",
		Classes:    Classes{{Rule: channelrule.Rule{Pattern: "chat", Class: channelrule.History, Replicas: 1}}},
		IsLeader:   func() bool { return true },
		Now:        time.Now,
		IsEmbedded: true,
	}, Node{
		Log:       log,
		Replicas:  func(*bus.Link) streams.ReplicaPolicy { return streams.ReplicaPolicy{} },
		OnChange:  func(*Stream) {},
		OnRouting: func() {},
	})
	h.Link.Connection = connection
	check(h.Open())
	s := h.All()[0]
	s.beforeCheck = func(*Stream) {}
	verify := func() (epoch string) {
		testkit.Eventually(t, "a check succeeds", func() bool { s.runCheck(t.Context()); return h.Verified() })
		epoch, _ = s.Current()
		return epoch
	}
	verify() // creates the stream
	for _, subject := range []string{streams.LossSubject("hw"), streams.RenewalSubject("hw")} {
		before := verify()
		report.Store(`{"verdict":"trusted","loss":"` + subject + `"}`)
		check(connection.Publish(subject, []byte(s.Name)))
		testkit.Eventually(t, "the node distrusts the epoch", func() bool { return !h.Verified() })
		if verify() == before {
			t.Errorf("after a message on %s, the stream has its old epoch", subject)
		}
	}
}
