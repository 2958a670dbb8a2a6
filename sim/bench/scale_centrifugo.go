package bench

import (
	"fmt"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	clientv1 "hawser/proto/client/v1"
)

// Command IDs of an audited Centrifugo client. A reply names no channel, so its ID identifies the subscription.
const (
	connectID = 1 + iota
	personalID
	roomID
	firstIdleID
)

// usesCentrifugo reports whether the client with the given number belongs to the share that uses the
// Centrifugo protocol. Choosing every third client would put them all on one of three nodes, because the
// load balancer is periodic too. Multiples of the golden ratio spread evenly over every node and room.
func usesCentrifugo(number int, share float64) bool {
	const golden = 2654435769 // 2^32 divided by the golden ratio
	return float64(uint32(number)*golden) < share*(1<<32)
}

// encodeCentrifugoHello returns the commands that connect, recover the personal channel and subscribe to the other channels.
func (a *audit) encodeCentrifugoHello(p *peer, token string) []byte {
	b := appendCentrifugoCommand(nil, connectID, centrifugoConnect, appendBytesField(nil, centrifugoToken, []byte(token)))
	personal := appendBytesField(nil, centrifugoChannel, []byte(p.channel))
	if a.position != nil {
		personal = appendVarintField(personal, centrifugoRecover, 1)
		personal = appendBytesField(personal, centrifugoEpoch, []byte(a.position.Incarnation))
		personal = appendVarintField(personal, centrifugoSinceOffset, a.position.Seq)
	}
	b = appendCentrifugoCommand(b, personalID, centrifugoSubscribe, personal)
	room := appendBytesField(nil, centrifugoChannel, []byte(a.room.Feed().Name))
	if a.population.plan.App != nil {
		room = appendVarintField(room, centrifugoJoinLeave, 1)
	}
	b = appendCentrifugoCommand(b, roomID, centrifugoSubscribe, room)
	for i := range a.population.plan.Channels {
		b = append(b, centrifugal{}.encodeSubscribe(uint32(firstIdleID+i), p.channel+"."+strconv.Itoa(i))...)
	}
	return b
}

// handleCentrifugoReply translates a reply into hawser's messages, so that both protocols have the same audit.
func (a *audit) handleCentrifugoReply(p *peer, reply []byte) error {
	if push, ok := findField(reply, centrifugoPush); ok {
		return a.handleCentrifugoPush(p, push)
	}
	refusal, isRefused := findField(reply, centrifugoError)
	switch isMemberList := findVarint(reply, centrifugoID) == memberListID; {
	case isMemberList && isRefused:
		a.retryMembers(p)
	case isMemberList:
		a.handleMembers(p)
	case isRefused:
		return fmt.Errorf("rejected by the server: %q", refusal)
	}
	result, ok := findField(reply, centrifugoSubscribeResult)
	if !ok {
		return nil
	}
	s := new(clientv1.Subscribed)
	if findVarint(reply, centrifugoID) == personalID {
		epoch, _ := findField(result, centrifugoEpoch)
		s.Channel, s.Recovered = p.channel, findVarint(result, centrifugoRecovered) != 0
		s.Position = &clientv1.Position{Incarnation: string(epoch), Seq: findVarint(result, centrifugoResultOffset)}
	}
	a.handleSubscribed(p, s, true)
	// Centrifugo includes the recovered publications in the result, whereas hawser sends them as pushes.
	for _, publication := range findFields(result, centrifugoPublications) {
		a.handleCentrifugoPublication(p, s.Channel, publication)
	}
	return nil
}

func (a *audit) handleCentrifugoPublication(p *peer, channel string, publication []byte) {
	data, _ := findField(publication, centrifugoData)
	a.handlePublication(p, &clientv1.Publication{Channel: channel, Seq: findVarint(publication, centrifugoOffset), Data: data})
}

// handleCentrifugoPush audits a publication. As in hawser's protocol, the end of a subscription ends the connection.
func (a *audit) handleCentrifugoPush(p *peer, push []byte) error {
	channel, _ := findField(push, centrifugoPushChannel)
	_, isJoin := findField(push, centrifugoJoin)
	_, isLeave := findField(push, centrifugoLeave)
	if isJoin || isLeave {
		a.countPresenceEvent()
	} else if publication, ok := findField(push, centrifugoPub); ok {
		a.handleCentrifugoPublication(p, string(channel), publication)
	} else if end, ok := findField(push, centrifugoUnsubscribe); ok {
		return fmt.Errorf("unsubscribed from %s by the server: code %d", channel, findVarint(end, centrifugoUnsubscribeCode))
	}
	return nil
}

func appendVarintField(b []byte, number protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), value)
}

// findFields returns the values of a repeated protobuf field of messages.
func findFields(b []byte, number protowire.Number) (values [][]byte) {
	for len(b) > 0 {
		_, _, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		if value, ok := findField(b[:size], number); ok {
			values = append(values, value)
		}
		b = b[size:]
	}
	return values
}

// findVarint returns the value of an integer or boolean protobuf field, or 0 if the field is absent.
func findVarint(b []byte, number protowire.Number) uint64 {
	for len(b) > 0 {
		num, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}
		if num == number && kind == protowire.VarintType {
			_, _, tag := protowire.ConsumeTag(b)
			value, _ := protowire.ConsumeVarint(b[tag:])
			return value
		}
		b = b[size:]
	}
	return 0
}
