package bench

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"hawser/edge/frame"
)

// dialect implements the client protocol of a product other than hawser. Its methods are
// called with loop.mu held.
type dialect interface {
	// encodeHello returns a single message that contains two commands: connect, and
	// subscribe to the peer's channel.
	encodeHello(p *peer) []byte
	// handleMessage processes the payload of one message. If it returns an error, the
	// connection is closed.
	handleMessage(p *peer, payload []byte) error
}

// centrifugal implements the protobuf variant of Centrifugo's client protocol. Each message
// is a sequence of length-prefixed commands or replies.
type centrifugal struct{}

var _ dialect = centrifugal{}

// Field numbers from client.proto in github.com/centrifugal/protocol.
const (
	centrifugoID              = 1 // field of the Command message
	centrifugoConnect         = 4
	centrifugoSubscribe       = 5
	centrifugoChannel         = 1 // field of the SubscribeRequest message
	centrifugoError           = 2 // field of the Reply message
	centrifugoPush            = 4
	centrifugoSubscribeResult = 6
	centrifugoPub             = 4 // field of the Push message
	centrifugoData            = 4 // field of the Publication message
)

func (centrifugal) encodeHello(p *peer) []byte {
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

func (centrifugal) handleMessage(p *peer, payload []byte) error {
	for len(payload) > 0 {
		length, n := binary.Uvarint(payload)
		if n <= 0 || length > uint64(len(payload)-n) {
			return errors.New("truncated reply from Centrifugo")
		}
		reply := payload[n:][:length]
		payload = payload[n+int(length):]
		if length == 0 { // an empty reply is a ping; send an empty command as the pong
			p.loop.send(p, frame.Binary, []byte{0})
			continue
		}
		if push, ok := findField(reply, centrifugoPush); ok {
			if publication, ok := findField(push, centrifugoPub); ok {
				data, _ := findField(publication, centrifugoData)
				p.loop.handlePublication(p, data)
			}
			continue
		}
		if refusal, ok := findField(reply, centrifugoError); ok {
			return fmt.Errorf("rejected by Centrifugo: %q", refusal)
		}
		if _, ok := findField(reply, centrifugoSubscribeResult); ok && p.phase != ready {
			p.phase = ready
			p.loop.recordJoined(p)
		}
	}
	return nil
}
