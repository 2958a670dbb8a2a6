package place

import (
	"context"
	"time"

	"hawser/actors"
	"hawser/cluster/home"
	"hawser/cluster/ring"
	"hawser/edge/transport"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/ticks"
)

// Guide asks the clients that are relayed to this node to connect directly instead. It
// follows the rules in home.Guide.
type Guide struct {
	// Immutable.
	Self   string
	View   func() *ring.View
	Loads  *Loads
	Guests func() []transport.Guest
	Within func() time.Duration // returns the cluster.move_within setting

	rules home.Guide[*actors.Conn] // used only by the Run goroutine
}

// Run periodically checks the clients that are relayed to this node, until ctx is done.
func (g *Guide) Run(ctx context.Context) {
	for now := range ticks.Each(ctx, home.GuideStep) {
		g.step(g.View(), now)
	}
}

func (g *Guide) step(v *ring.View, now time.Time) {
	var guests []home.RelayedClient[*actors.Conn]
	for _, guest := range g.Guests() {
		guests = append(guests, home.RelayedClient[*actors.Conn](guest))
	}
	g.rules.IsOverloaded = g.Loads.isOverloaded()
	for _, due := range g.rules.Step(now, v, g.Self, g.Loads.loadOf, guests) {
		m := &clientv1.Move{Url: v.Node(g.Self).GetPublicUrl(), Node: g.Self, WithinMs: uint32(g.Within().Milliseconds()), Reason: "rebalance"}
		if due.Must {
			m.Reason = "drain"
			due.Conn.Move(m)
		} else {
			due.Conn.Invite(m)
		}
	}
}
