package model

import (
	"hawser/actors"
	"hawser/cluster/home"
	clientv1 "hawser/proto/client/v1"
)

// guide asks clients that are relayed through another node to connect directly to this
// node. It reproduces the logic of edge/sessions/place and is idle while there are no
// relayed clients.
type guide struct {
	awake bool
	rules home.Guide[*actors.Conn]
}

// guideGuests schedules a check of the clients that other nodes relay to n.
func (n *member) guideGuests() {
	if !n.guide.awake {
		n.guide.awake = true
		n.w.scheduleAfter(home.GuideStep, n.life, n.guideStep)
	}
}

func (n *member) guideStep() {
	n.guide.awake = false
	var guests []home.RelayedClient[*actors.Conn]
	for _, s := range n.sockets {
		if s.home == n && s.entry != n && !s.ended && s.conn != nil {
			guests = append(guests, home.RelayedClient[*actors.Conn]{Conn: s.conn, Entry: s.entry.id})
		}
	}
	if len(guests) == 0 {
		return
	}
	n.guideGuests()
	for _, due := range n.guide.rules.Step(n.w.time(), n.view, n.id, n.loads.Of, guests) {
		m := &clientv1.Move{Url: "ws://" + n.id, Node: n.id, WithinMs: uint32(n.w.cfg.Cluster.MoveWithin.Milliseconds()), Reason: "rebalance"}
		if due.Must {
			m.Reason = "drain"
			due.Conn.Move(m)
		} else {
			due.Conn.Invite(m)
		}
	}
}
