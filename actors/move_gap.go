package actors

import (
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

// A move is a gap on the channels without history. Clients of protocol 1.8 report that gap by themselves, and
// this file makes older clients report it too.
//
// The gap must follow the client's new subscription, which this node does not see. The node therefore marks each
// of the channels with a position from which no node can recover. The client sends that position when it subscribes
// again, and reports a gap because the response does not say "recovered". A client that stays keeps the position,
// because its next move or reconnect is a gap in any case.

// markEpoch is the epoch of the position that marks a channel.
const markEpoch = "incomplete"

// markAndMove is the shard message that marks a connection's channels before its client is asked to move.
type markAndMove struct {
	conn *Conn
	move session.Move // not sent if its Move field is nil
}

// requestMove sends the marks and then the move request to the client.
func (c *Conn) requestMove(move session.Move) { c.shard.send(markAndMove{c, move}) }

// markIfPassingThrough marks a client that has resumed its session on a degraded node. An SDK leaves such a
// node without being asked.
func (c *Conn) markIfPassingThrough() {
	if c.generation > 1 && c.CanMove() && c.system.Degraded() != DegradedHistory {
		c.shard.send(markAndMove{conn: c})
	}
}

// markSuccessor is the shard message that passes a connection's mark on to the local connection that has replaced it.
// If a move leads back to the same node, an SDK tries its next URL without being asked.
type markSuccessor struct{ older, newer *Conn }

func (s *shard) markSuccessor(m markSuccessor) {
	if s.marked[m.older] && m.newer.CanMove() {
		m.newer.shard.send(markAndMove{conn: m.newer})
	}
}

func (s *shard) markAndMove(m markAndMove) {
	s.mark(m.conn)
	if m.move.Move != nil {
		m.conn.send(m.move)
	}
}

// mark marks the connection's current and future channels without history.
func (s *shard) mark(c *Conn) {
	if c.stopped.Load() {
		return // the shard may already have detached it
	}
	s.marked[c] = true
	for _, h := range c.slots {
		if h.isUnstored() {
			s.markChannel(c, h.topic.key.channel)
		}
	}
}

// markChannel marks a channel without history if the connection is marked. It must follow every message that
// makes the client discard its position.
func (s *shard) markChannel(c *Conn, channel string) {
	if !s.marked[c] {
		return
	}
	s.reply(c, &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{
		Channel:     channel,
		Recoverable: true,
		Recovered:   true,
		Position:    &clientv1.Position{Incarnation: markEpoch},
	}}})
}
