package fabric_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
)

func TestCheckMajority(t *testing.T) {
	for _, hasJetStream := range []bool{true, false} {
		s := natstest.RunServer(t, -1, func(o *server.Options) { o.JetStream, o.StoreDir = hasJetStream, t.TempDir() })
		f := fabrictest.Open(t, fabrictest.ExternalConfig(s.ClientURL()), fabrictest.NewRecorder())
		fabrictest.EventuallyReady(t, f)
		if err := f.CheckMajority(t.Context(), natstest.Patience); err != nil {
			t.Errorf("with JetStream: %v, got %v", hasJetStream, err)
		}
		if hasJetStream {
			continue
		}
		// A server that is cut off from the JetStream leader takes the request and does not respond.
		follower := natstest.Connect(t, s.ClientURL())
		natstest.Service(t, follower, "$JS.API.INFO", func(*nats.Msg) {})
		if f.CheckMajority(t.Context(), 100*time.Millisecond) == nil {
			t.Error("the check passes without a response")
		}
	}
}
