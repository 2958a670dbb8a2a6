package bench

import (
	"fmt"

	"github.com/centrifugal/protocol"

	clientv1 "hawser/proto/client/v1"
)

// usesCentrifugo reports whether the client with the given number belongs to the share that uses the
// Centrifugo protocol. Choosing every third client would put them all on one of three nodes, because the
// load balancer is periodic too. Multiples of the golden ratio spread evenly over every node and room.
func usesCentrifugo(number int, share float64) bool {
	const golden = 2654435769 // 2^32 divided by the golden ratio
	return float64(uint32(number)*golden) < share*(1<<32)
}

// handleCentrifugoReply translates a reply into hawser's messages, so that both protocols have the same audit.
// As in hawser's protocol, the end of a subscription ends the connection.
func (a *audit) handleCentrifugoReply(p *peer, reply *protocol.Reply) error {
	switch push := reply.Push; {
	case reply.Id == memberListID:
		a.handleMembers(p)
	case reply.Subscribe != nil:
		a.handleCentrifugoSubscribed(p, reply.Id, reply.Subscribe)
	case push.GetJoin() != nil, push.GetLeave() != nil:
		a.countPresenceEvent()
	case push.GetPub() != nil:
		a.handlePublication(p, &clientv1.Publication{Channel: push.Channel, Seq: push.Pub.Offset, Data: push.Pub.Data})
	case push.GetUnsubscribe() != nil:
		return fmt.Errorf("unsubscribed from %s by the server: code %d", push.Channel, push.Unsubscribe.Code)
	}
	return nil
}

func (a *audit) handleCentrifugoSubscribed(p *peer, id uint32, result *protocol.SubscribeResult) {
	s := new(clientv1.Subscribed)
	if i := int(id) - firstSubscribeID; i >= 0 && i < len(a.histories) { // a reply names no channel
		s.Channel, s.Recovered = historyChannel(p.channel, i), result.Recovered
		s.Position = &clientv1.Position{Incarnation: result.Epoch, Seq: result.Offset}
	}
	a.handleSubscribed(p, s, true)
	// Centrifugo includes the recovered publications in the result, and hawser the first of them.
	for _, m := range result.Publications {
		a.handlePublication(p, &clientv1.Publication{Channel: s.Channel, Seq: m.Offset, Data: m.Data})
	}
}
