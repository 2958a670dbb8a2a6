//go:build slow

package transport

import (
	"io"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/peer"
)

func TestRelay_CloseRelays(t *testing.T) {
	t.Run("trunk", func(t *testing.T) { testCloseRelays(t) })
	t.Run("dedicated", func(t *testing.T) { testCloseRelays(t, "Authorization: Bearer "+longToken) })
}

func testCloseRelays(t *testing.T, headers ...string) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{edge: quickClose})
		c := p.relayed(t, headers...)
		if got := p.entry.server.RelayHomes(); !slices.Equal(got, []string{"home"}) {
			t.Errorf("got homes %v, want home", got)
		}
		p.entry.server.CloseRelays("another")
		c.send(`{"id":9,"ping":{}}`)
		if m := c.next(); m.GetPong() == nil {
			t.Errorf("got %v, want pong", m)
		}
		p.entry.server.CloseRelays("home")
		if _, err := io.Copy(io.Discard, c.conn); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("got %v, want the end", err)
		}
		p.entry.until("the relay is gone", func() bool {
			return p.entry.sockets() == 0 && len(p.entry.server.RelayHomes()) == 0
		})
	})
}
