//go:build slow

package messaging

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/cluster/admin/api"
	"hawser/edge/client"
	"hawser/proto/cause"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

const rpcLoginConfig = harness.ClusterConfig + `routes:
  - {rpc: auth.login, nats: shop.login, authenticates: true}
  - {rpc: shop.order, nats: shop.order}
`

// TestLoginOptionSurvivesADrain verifies that a client without subscriptions logs in again
// on its new connection after a move, so that no call fails.
func TestLoginOptionSurvivesADrain(t *testing.T) {
	c := harness.StartCluster(t, harness.ClusterSetup{Nodes: 3, Config: rpcLoginConfig})
	nc := harness.ConnectApp(t, c.NATSURL())
	_, err := nc.Subscribe("shop.*", func(m *nats.Msg) {
		reply := &nats.Msg{Data: []byte("{}")}
		if m.Subject == "shop.login" && string(m.Data) != `"sesame"` {
			reply.Header = nats.Header{"Nats-Service-Error-Code": {"403"}, "Nats-Service-Error": {"wrong password"}}
		}
		m.RespondMsg(reply)
	})
	if err := errors.Join(err, nc.Flush()); err != nil {
		t.Fatal(err)
	}
	var moves atomic.Int32
	connect := func(password string) (*client.Client, error) {
		hw, err := client.New(client.Config{
			URL:    "ws://" + c.Node("n2").Edge + "/ws/demo",
			OnMove: func(context.Context, client.Session) { moves.Add(1) },
			Login: &client.Login{
				Method: "auth.login",
				Data:   func(context.Context) ([]byte, error) { return []byte(password), nil },
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { hw.Close(context.Background()) })
		return hw, hw.Connect(testkit.Context(t))
	}
	_, err = connect(`"guess"`)
	if refused, ok := errors.AsType[*client.DisconnectError](err); !ok || refused.Code != cause.BadToken {
		t.Errorf("with a wrong password: got %v, want %d", err, cause.BadToken)
	}
	hw, err := connect(`"sesame"`)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Admin().StartDrain(testkit.Context(t), hw.Session().Node, api.StartDrain{}); err != nil {
		t.Fatal(err)
	}
	testkit.Within(t, harness.DrainTime, "a call after the move", func() bool {
		moved := moves.Load() > 0
		if _, err := hw.RPC(testkit.Context(t), "shop.order", []byte("{}")); err != nil {
			t.Fatalf("after %d moves: %v", moves.Load(), err)
		}
		return moved
	})
}
