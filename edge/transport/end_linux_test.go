//go:build slow

package transport

import (
	"testing"
	"time"

	"hawser/actors"
	"hawser/proto/cause"
	"hawser/tests/testkit"
)

// TestEndedBy ends a connection in every way that a client can cause or observe, and
// verifies the recorded cause.
func TestEndedBy(t *testing.T) {
	ways := []struct {
		name string
		code cause.Code
		want cause.End
		end  func(r *rig, c *testClient)
	}{
		{"close frame", cause.ClientClosed, cause.EndClose, func(_ *rig, c *testClient) {
			c.write([]byte{0x88, 0x82, 0, 0, 0, 0, 1000 >> 8, 1000 & 255})
		}},
		{"FIN", cause.PeerLost, cause.EndFIN, func(_ *rig, c *testClient) { c.socket.Close() }},
		{"reset", cause.PeerLost, cause.EndReset, func(_ *rig, c *testClient) {
			c.socket.SetLinger(0)
			c.socket.Close()
		}},
		{"gone", cause.PongTimeout, cause.EndUnacked, func(_ *rig, c *testClient) { testkit.Vanish(c.t, c.socket) }},
		{"silent", cause.PongTimeout, cause.EndSilence, func(*rig, *testClient) {}},
		{"kicked", cause.Kicked, cause.EndOperator, func(r *rig, _ *testClient) {
			r.system.Snapshot()[0].Kick(cause.Kicked, 0)
		}},
		{"protocol error", cause.ProtocolError, cause.EndNode, func(_ *rig, c *testClient) {
			c.write([]byte{0x81, 0})
		}},
	}
	eachSocket(t, func(t *testing.T, engine string) {
		for _, way := range ways {
			t.Run(way.name, func(t *testing.T) {
				r := newRig(t, engine, rigOptions{
					edge: func(c *Config) { c.CloseTimeout = 700 * time.Millisecond },
					actors: func(c *actors.Config) {
						if way.code == cause.PongTimeout {
							c.PingInterval, c.PongTimeout = 100*time.Millisecond, 50*time.Millisecond
						}
					}})
				way.end(r, r.connected(t))
				r.until("the connection has ended", func() bool { return r.counts.closedAs(way.code) == 1 })
				if r.counts.endedBy(way.want) != 1 {
					r.counts.with(func() { t.Errorf("ended by %v, want %v", r.counts.ended, way.want) })
				}
			})
		}
	})
}
