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
	// subprotocol returns the WebSocket subprotocol to request, or "" for none.
	subprotocol() string
	// encodeHello returns a single message that contains two commands: connect, and
	// subscribe to the peer's channel. It returns nil if the server sends the first message.
	encodeHello(p *peer) []byte
	// encodeSubscribe returns a message that subscribes to a channel.
	encodeSubscribe(id uint32, channel string) []byte
	// appendPublish appends a publish command to b. It may be called without loop.mu.
	appendPublish(b []byte, channel string, data []byte) []byte
	// handleMessage processes the payload of one message. If it returns an error, the
	// connection is closed.
	handleMessage(p *peer, payload []byte) error
}

// centrifugal implements the protobuf variant of Centrifugo's client protocol. Each message
// is a sequence of length-prefixed commands or replies.
type centrifugal struct{}

var _ dialect = centrifugal{}

// centrifugoPath is the URL path of Centrifugo's WebSocket endpoint.
const centrifugoPath = "/connection/websocket"

// Field numbers from client.proto in github.com/centrifugal/protocol.
const (
	centrifugoID              = 1 // field of the Command message
	centrifugoConnect         = 4
	centrifugoSubscribe       = 5
	centrifugoPublish         = 7
	centrifugoPresence        = 8
	centrifugoChannel         = 1 // field of the SubscribeRequest and PublishRequest messages
	centrifugoPublishData     = 2 // field of the PublishRequest message
	centrifugoError           = 2 // field of the Reply message
	centrifugoPush            = 4
	centrifugoSubscribeResult = 6
	centrifugoPub             = 4 // field of the Push message
	centrifugoPushChannel     = 2
	centrifugoJoin            = 5
	centrifugoLeave           = 6
	centrifugoUnsubscribe     = 7
	centrifugoData            = 4 // field of the Publication message
	centrifugoOffset          = 6
	centrifugoToken           = 1 // field of the ConnectRequest message
	centrifugoRecover         = 3 // field of the SubscribeRequest message
	centrifugoSinceOffset     = 7
	centrifugoJoinLeave       = 11
	centrifugoEpoch           = 6 // field of the SubscribeRequest and SubscribeResult messages
	centrifugoRecovered       = 8 // field of the SubscribeResult message
	centrifugoResultOffset    = 9
	centrifugoPublications    = 7
	centrifugoUnsubscribeCode = 2 // field of the Unsubscribe message
)

// appendCentrifugoCommand appends a length-prefixed command to b.
func appendCentrifugoCommand(b []byte, id uint64, body protowire.Number, request []byte) []byte {
	c := protowire.AppendTag(nil, centrifugoID, protowire.VarintType)
	c = protowire.AppendVarint(c, id)
	return protowire.AppendBytes(b, appendBytesField(c, body, request))
}

func appendBytesField(b []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), value)
}

func (centrifugal) subprotocol() string { return "centrifuge-protobuf" }

func (d centrifugal) encodeHello(p *peer) []byte {
	return append(appendCentrifugoCommand(nil, 1, centrifugoConnect, nil), d.encodeSubscribe(2, p.channel)...)
}

func (centrifugal) encodeSubscribe(id uint32, channel string) []byte {
	return appendCentrifugoCommand(nil, uint64(id), centrifugoSubscribe, appendBytesField(nil, centrifugoChannel, []byte(channel)))
}

// appendPublish implements dialect. Centrifugo requires an ID and replies to every command.
func (centrifugal) appendPublish(b []byte, channel string, data []byte) []byte {
	request := appendBytesField(nil, centrifugoChannel, []byte(channel))
	return appendCentrifugoCommand(b, 3, centrifugoPublish, appendBytesField(request, centrifugoPublishData, data))
}

func (d centrifugal) handleMessage(p *peer, payload []byte) error {
	return forEachCentrifugoReply(p, payload, d.handleReply)
}

func (centrifugal) handleReply(p *peer, reply []byte) error {
	if push, ok := findField(reply, centrifugoPush); ok {
		if publication, ok := findField(push, centrifugoPub); ok {
			data, _ := findField(publication, centrifugoData)
			p.loop.handlePublication(p, data)
		}
		return nil
	}
	if refusal, ok := findField(reply, centrifugoError); ok {
		return fmt.Errorf("rejected by the server: %q", refusal)
	}
	if _, ok := findField(reply, centrifugoSubscribeResult); ok && p.phase != ready {
		p.handleSubscribed()
	}
	return nil
}

// forEachCentrifugoReply responds to the pings in a message, and passes the other replies to handle.
func forEachCentrifugoReply(p *peer, payload []byte, handle func(*peer, []byte) error) error {
	for len(payload) > 0 && p.phase != gone {
		length, n := binary.Uvarint(payload)
		if n <= 0 || length > uint64(len(payload)-n) {
			return errors.New("truncated reply")
		}
		reply := payload[n:][:length]
		payload = payload[n+int(length):]
		if length == 0 { // an empty reply is a ping; send an empty command as the pong
			p.loop.send(p, frame.Binary, []byte{0})
		} else if err := handle(p, reply); err != nil {
			return err
		}
	}
	return nil
}
