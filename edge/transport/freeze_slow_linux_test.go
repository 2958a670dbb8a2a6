//go:build slow

package transport

import (
	"testing"
	"time"

	"hawser/actors"
	"hawser/cluster/peer"
	"hawser/proto/cause"
	handoverv1 "hawser/proto/support/handover/v1"
	"hawser/tests/testkit"
)

// An upgrade that is abandoned after the export must leave every socket working.
func TestFreeze_Thaw(t *testing.T) {
	t.Run("plain", func(t *testing.T) { testThaw(t, newRig(t, "poll", rigOptions{})) })
	eachVersion(t, func(t *testing.T, newRig func(rigOptions) *rig) { testThaw(t, newRig(rigOptions{})) })
}

func testThaw(t *testing.T, r *rig) {
	sending, kicked := r.connected(t), r.connected(t)
	carrier, err := r.server.Carrier()
	if err != nil {
		t.Fatal(err)
	}
	resumeAccepting := carrier.PauseAccepting()
	frozen := carrier.Freeze(t.Context())
	var conns []*actors.Conn
	var state handoverv1.Process
	frozen.Export(&state, func(c *actors.Conn) (uint32, bool) {
		conns = append(conns, c)
		return uint32(len(conns)), true
	})
	if states := state.Sockets; len(states) != 2 || (states[0].GetTls() != nil) != (r.tls != nil) {
		t.Errorf("exported %d sockets, want 2 with TLS state only if they use TLS", len(states))
	}

	commands := func() (n int) { r.counts.with(func() { n = r.counts.commands }); return n }
	before := commands()
	sending.send(`{"id":7,"ping":{}}`)
	testkit.Stays(t, 50*time.Millisecond, "nothing is read", func() bool { return commands() == before })
	frozen.Thaw()
	resumeAccepting()
	if m := sending.next(); m.GetPong() == nil {
		t.Errorf("got %v, want the pong", m)
	}
	r.connected(t)

	frozen = carrier.Freeze(t.Context())
	frozen.Export(&state, func(*actors.Conn) (uint32, bool) { return 0, true })
	for _, c := range conns {
		c.Kick(cause.Shutdown, 0)
		if c.Outbox().Sealed() && c.Outbox().Queued() == 0 {
			t.Error("a frame was written after the export")
		}
	}
	frozen.Thaw()
	if m := kicked.next(); m.GetDisconnect() == nil {
		t.Errorf("got %v, want the message that was queued after the export", m)
	}
}

// A client cannot answer pings while its entry node is paused.
func TestFreeze_RelayOutlastsPongTimeout(t *testing.T) {
	const ping, pong = 2 * time.Second, time.Second
	p := newPair(t, "poll", func(string) *peer.Files { return nil },
		rigOptions{actors: func(c *actors.Config) { c.PingInterval, c.PongTimeout = ping, pong }})
	p.relayed(t)
	carrier, _ := p.entry.server.Carrier()
	frozen, guest := carrier.Freeze(t.Context()), p.home.server.Guests()[0].Conn.Outbox()
	testkit.Stays(t, 2*ping+pong, "the session stays open", func() bool { return !guest.Sealed() })
	frozen.Thaw()
	testkit.Eventually(t, "the silent client is closed after the pause", guest.Sealed)
}
