package transport

import (
	"testing"

	"hawser/cluster/peer"
)

func TestRelay_EvacuatingHome(t *testing.T) {
	eachRelay(t, func(t *testing.T, engine string, files func(string) *peer.Files) {
		p := newPair(t, engine, files, rigOptions{deps: func(d *Deps) { d.Evacuating = func() bool { return true } }})
		c := p.entry.dial(t)
		c.send(resuming)
		if got := c.next().GetConnected().GetNode(); got != "entry" || p.entry.counts.placedAs(DecideRefused) != 1 {
			t.Errorf("connected to %q, want entry after a refusal", got)
		}
	})
}
