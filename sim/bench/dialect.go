package bench

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"hawser/edge/frame"
)

// dialect is the protocol of a compared server that does not speak hawser's.
// Its methods are called with the loop's mu held.
type dialect interface {
	// hello connects and subscribes to the peer's channel.
	hello(p *peer) []byte
	// message takes the payload of one message. Its error ends the peer.
	message(p *peer, payload []byte) error
}

// centrifugal is the protobuf form of Centrifugo's client protocol: in both
// directions a message is commands or replies, each after its length.
type centrifugal struct{}

var _ dialect = centrifugal{}

// The field numbers of github.com/centrifugal/protocol, client.proto, that
// centrifugal knows.
const (
	centrifugoID              = 1 // of Command
	centrifugoConnect         = 4
	centrifugoSubscribe       = 5
	centrifugoChannel         = 1 // of SubscribeRequest
	centrifugoError           = 2 // of Reply
	centrifugoPush            = 4
	centrifugoSubscribeResult = 6
	centrifugoPub             = 4 // of Push
	centrifugoData            = 4 // of Publication
)

func (centrifugal) hello(p *peer) []byte {
	command := func(b []byte, id uint64, body protowire.Number, request []byte) []byte {
		var c []byte
		c = protowire.AppendTag(c, centrifugoID, protowire.VarintType)
		c = protowire.AppendVarint(c, id)
		c = protowire.AppendTag(c, body, protowire.BytesType)
		c = protowire.AppendBytes(c, request)
		return protowire.AppendBytes(b, c)
	}
	subscribe := protowire.AppendTag(nil, centrifugoChannel, protowire.BytesType)
	subscribe = protowire.AppendString(subscribe, p.channel)
	return command(command(nil, 1, centrifugoConnect, nil), 2, centrifugoSubscribe, subscribe)
}

func (centrifugal) message(p *peer, payload []byte) error {
	for len(payload) > 0 {
		length, n := binary.Uvarint(payload)
		if n <= 0 || length > uint64(len(payload)-n) {
			return errors.New("a reply of Centrifugo is cut short")
		}
		reply := payload[n:][:length]
		payload = payload[n+int(length):]
		if length == 0 { // a ping, answered by its like
			p.loop.send(p, frame.Binary, []byte{0})
			continue
		}
		if push, ok := field(reply, centrifugoPush); ok {
			if publication, ok := field(push, centrifugoPub); ok {
				data, _ := field(publication, centrifugoData)
				p.loop.publication(p, data)
			}
			continue
		}
		if refusal, ok := field(reply, centrifugoError); ok {
			return fmt.Errorf("refused by Centrifugo: %q", refusal)
		}
		if _, ok := field(reply, centrifugoSubscribeResult); ok && p.phase != ready {
			p.phase = ready
			p.loop.joined(p)
		}
	}
	return nil
}
