package bench

import (
	"errors"
	"fmt"

	"github.com/centrifugal/protocol"
	"google.golang.org/protobuf/encoding/protowire"

	"hawser/edge/frame"
)

// centrifugal implements the protobuf variant of Centrifugo's client protocol. Each message
// is a sequence of length-prefixed commands or replies.
type centrifugal struct{}

var _ dialect = centrifugal{}

// centrifugoPath is the URL path of Centrifugo's WebSocket endpoint.
const centrifugoPath = "/connection/websocket"

// Field numbers from client.proto in github.com/centrifugal/protocol, for the fast path of handleReply.
const (
	centrifugoPush = 4 // field of the Reply message
	centrifugoPub  = 4 // field of the Push message
	centrifugoData = 4 // field of the Publication message
)

// appendCentrifugoCommand appends a length-prefixed command to b.
func appendCentrifugoCommand(b []byte, c *protocol.Command) []byte {
	encoded, _ := c.MarshalCF() // every command has a protobuf encoding
	return protowire.AppendBytes(b, encoded)
}

func (centrifugal) subprotocol() string { return "centrifuge-protobuf" }

func (centrifugal) encodeHello(p *peer) []byte {
	h, ok := p.newHello("") // --token applies only to hawser's protocol
	if !ok {
		return nil
	}
	return encodeCentrifugoHello(h)
}

func encodeCentrifugoHello(h hello) []byte {
	connect := &protocol.ConnectRequest{Token: h.token}
	b := appendCentrifugoCommand(nil, &protocol.Command{Id: connectID, Connect: connect})
	for i, s := range h.subscriptions {
		request := &protocol.SubscribeRequest{
			Channel:   s.Channel,
			Recover:   s.Since != nil,
			Epoch:     s.Since.GetIncarnation(),
			Offset:    s.Since.GetSeq(),
			JoinLeave: s.Presence,
		}
		b = appendCentrifugoCommand(b, &protocol.Command{Id: firstSubscribeID + uint32(i), Subscribe: request})
	}
	return b
}

func (centrifugal) encodeSubscribe(id uint32, channel string) []byte {
	request := &protocol.SubscribeRequest{Channel: channel}
	return appendCentrifugoCommand(nil, &protocol.Command{Id: id, Subscribe: request})
}

// appendPublish implements dialect. Centrifugo requires an ID and replies to every command.
func (centrifugal) appendPublish(b []byte, channel string, data []byte) []byte {
	request := &protocol.PublishRequest{Channel: channel, Data: data}
	return appendCentrifugoCommand(b, &protocol.Command{Id: 3, Publish: request})
}

func (d centrifugal) handleMessage(p *peer, payload []byte) error {
	for len(payload) > 0 && p.phase != gone {
		reply, size := protowire.ConsumeBytes(payload)
		if size < 0 {
			return errors.New("truncated reply")
		}
		payload = payload[size:]
		if len(reply) == 0 { // an empty reply is a ping; send an empty command as the pong
			p.loop.send(p, frame.Binary, []byte{0})
		} else if err := d.handleReply(p, reply); err != nil {
			return err
		}
	}
	return nil
}

// handleReply processes one reply. As in hawser's protocol, a client without an audit reads
// publications without decoding them in full.
func (centrifugal) handleReply(p *peer, encoded []byte) error {
	a := p.audit()
	if push, ok := findField(encoded, centrifugoPush); ok && a == nil {
		if publication, ok := findField(push, centrifugoPub); ok {
			data, _ := findField(publication, centrifugoData)
			p.loop.handlePublication(p, data)
		}
		return nil
	}
	var reply protocol.Reply
	if err := reply.UnmarshalCF(encoded); err != nil {
		return fmt.Errorf("malformed reply: %w", err)
	}
	switch {
	case reply.Error != nil:
		return p.handleRejection(reply.Id, reply.Error.Code, reply.Error.Message)
	case a != nil:
		return a.handleCentrifugoReply(p, &reply)
	case reply.Subscribe != nil:
		p.handleSubscribed()
	}
	return nil
}
