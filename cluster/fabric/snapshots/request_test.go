package snapshots

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/tests/testkit"
)

func TestRequestWaitsForResponder(t *testing.T) {
	broker, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	broker.Start()
	defer broker.WaitForShutdown()
	defer broker.Shutdown()
	connection, err := nats.Connect("", nats.InProcessServer(broker), nats.Timeout(testkit.Patience))
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	result := make(chan error, 1)
	go func() { result <- (&Store{connection: connection}).request(t.Context(), "late", nil, nil) }()
	testkit.Eventually(t, "NATS reports that there are no responders", func() bool { return connection.Stats().InMsgs > 0 })
	if _, err := connection.Subscribe("late", func(m *nats.Msg) { _ = m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}
