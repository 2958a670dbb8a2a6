//go:build slow

package chaos

import "testing"

// confirmed combines the built-in scenarios for guarantee P15 into one short run. It doubles the
// leader timeout, because a busy machine adds its scheduling delays to every hop of the slow links.
const confirmed = `
scenario confirmed
proves I24 I25 I26
tier S3
nodes 3 embedded proxied
set cluster.leader_timeout 1s
clients 18 channels=3 fresh=30/m
app rate=90/s channels=fire confirm
link node* <-> node* latency=20ms
at 1s cut n2 <-> n3 for 20s
at 28s restart n1
length 35s
settle 15s
`

// TestConfirmedMeansDelivered verifies that publications without history arrive, or that their
// subscribers are told, while the routes between embedded NATS servers are slow or cut.
func TestConfirmedMeansDelivered(t *testing.T) {
	t.Parallel()
	wantUnbroken(t, programs(t).play(t, confirmed), parse(t, confirmed).Proves...)
}
